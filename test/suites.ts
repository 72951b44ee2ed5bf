/** Assigns each test file to one suite. CI runs `quick` and `integration`; docs/internals/contributing.md lists the commands of all suites. */
import { globSync } from "node:fs";
import { join, matchesGlob } from "node:path";

export const SUITES = ["quick", "integration", "clients", "kubernetes", "overload", "mutation"] as const;
export type Suite = (typeof SUITES)[number];

/** Tests next to their sources. They leave no global state behind, so that many files can share a process. */
const UNIT_TESTS = "{adapters,bench,client,core,quorate-client,runtime-node,runtime-worker,scripts,testing}/**/*.test.ts";

/** For each suite that CI does not run, the test that stands in for it there. */
const SMOKE_TESTS: Readonly<Record<Exclude<Suite, "quick" | "integration">, string>> = {
  clients: "test/clients/npm-etcd3.test.ts",
  kubernetes: "test/kubernetes/smoke.test.ts",
  overload: "runtime-node/overload/request-burst.test.ts",
  mutation: "test/simulation/mutants.test.ts",
};

/** A file belongs to the suite of the first rule that matches it. */
export const RULES: readonly (readonly [suite: Suite, patterns: readonly string[]])[] = [
  ["integration", [...Object.values(SMOKE_TESTS), "test/clients/clients-page.test.ts"]],
  ["clients", ["test/{clients,discovery}/*.test.ts", "test/differential/rights.test.ts"]],
  ["kubernetes", ["test/kubernetes/*.test.ts"]],
  [
    "overload",
    ["runtime-node/overload/*.test.ts", "test/cluster/small-memory.test.ts", "test/fuzz/*.test.ts", "test/worker/large-restore.test.ts"],
  ],
  ["mutation", ["test/simulation/s2/mutants.test.ts", "test/simulation/store/broken-rules.test.ts"]],
  // Unit tests that start many processes or need large data sets.
  [
    "integration",
    [
      "adapters/durable-object-storage/sql-state-storage.test.ts",
      "adapters/file-storage/{crash,recovery}.test.ts",
      "core/api/v1/long-recipes.test.ts",
      "core/api/v3/services/long-reply.test.ts",
      "core/store/mvcc/{large-versions,many-keys}.test.ts",
      "runtime-node/{config/config-file,one-arena,process,process/v8-tuning}.test.ts",
      "runtime-node/snapshot/{backup-file,force-new-cluster,restore}.test.ts",
    ],
  ],
  ["quick", [UNIT_TESTS, "runtime-browser/**/*.test.ts", "test/*.test.ts", "test/{helpers,scenario}/*.test.ts", "test/v1/v1-page.test.ts"]],
  ["integration", ["test/**/*.test.ts"]],
];

/** The test files that match a pattern, relative to the project's root. */
export function findTests(pattern: string): string[] {
  return globSync(pattern, { cwd: join(import.meta.dirname, ".."), exclude: (path) => path.endsWith("node_modules") });
}

/** The files of one suite, or of all. */
export function filesOf(wanted: Suite | "all"): string[] {
  const suites = new Map<string, Suite>();
  for (const [suite, patterns] of RULES) {
    for (const file of patterns.flatMap(findTests)) if (!suites.has(file)) suites.set(file, suite);
  }
  return [...suites.keys()].filter((file) => wanted === "all" || suites.get(file) === wanted);
}

/** Tests that replace modules, or import the console's JSX, which only Vite's module runner can do. */
const NEEDS_VITE = ["core/api/v3/services/long-reply.test.ts", "test/helpers/free-port.test.ts", "test/console/*.test.ts"];

/** Kubernetes' own tests allow a write only 100 ms in places, so nothing may run beside them. */
const EXCLUSIVE = "test/kubernetes/kubernetes.test.ts";

/** These never wait, so they run after the tests with real timers, which would otherwise miss their deadlines. */
const CPU_BOUND = [
  "test/{simulation,history}/**/*.test.ts",
  "adapters/durable-object-storage/sql-state-storage.test.ts",
  "adapters/file-storage/{crash,recovery}.test.ts",
  "core/store/mvcc/{large-versions,many-keys}.test.ts",
];

/** Tests of the code that calls Hono. */
const USES_HONO = [
  "core/api/app/mountable.test.ts",
  "quorate-client/hono/*.test.ts",
  "runtime-node/{hono-client,member-app,mounted,server}.test.ts",
];

/** Whether a file runs a second time, with Hono 5 instead of Hono 4. */
export const runsWithHono5 = (file: string): boolean => USES_HONO.some((pattern) => matchesGlob(file, pattern));

export type Project = "hono 5" | "shared process" | "own process" | "vite" | "cpu-bound" | "exclusive";

/** The Vitest project that runs a file. */
export function projectOf(file: string): Project {
  if (matchesGlob(file, EXCLUSIVE)) return "exclusive";
  if (CPU_BOUND.some((pattern) => matchesGlob(file, pattern))) return "cpu-bound";
  if (NEEDS_VITE.some((pattern) => matchesGlob(file, pattern))) return "vite";
  return matchesGlob(file, UNIT_TESTS) ? "shared process" : "own process";
}
