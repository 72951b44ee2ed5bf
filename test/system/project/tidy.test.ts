/**
 * Rules for the text of this repository that no other tool checks.
 *
 * It also tests the rules of oxlint.config.ts and of the compiler: for each rule, a file that violates it is added to a copy, and must be
 * reported.
 */
import { spawnSync } from "node:child_process";
import { copyFileSync, cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { linkDirectory } from "../../support/host/platform.ts";
import { type SourceFile, readProjectFiles } from "../../support/project/project-files.ts";
import { PROJECT_ROOT } from "../../support/servers/start-quorate.ts";
import { tempDir } from "../../support/host/temp-dir.ts";
import { withSlashes } from "../../support/host/with-slashes.ts";

const files = readProjectFiles();
const product = files.filter(
  ({ path }) => /^(core|adapters|runtime-\w+|client|diagnosis|testing)\/.*\.ts$/.test(path) && !/\.(test|d)\.ts$/.test(path),
);

/** Returns `path:line text` for each line that matches. */
function linesWith(pattern: RegExp, among: readonly SourceFile[]): string[] {
  return among.flatMap(({ path, text }) =>
    text.split("\n").flatMap((line, at) => (pattern.test(line) ? [`${path}:${at + 1} ${line.trim().slice(0, 120)}`] : [])),
  );
}

/** This file contains the forbidden words itself. */
const others = files.filter(({ path }) => path !== "test/system/project/tidy.test.ts");

describe("tracked files", () => {
  test("exist", () => {
    console.log(`tidy checked ${files.length} files, ${product.length} of them sources of the product`);
    expect(files.length).toBeGreaterThan(100);
    expect(product.length).toBeGreaterThan(50);
  });

  test("contain no markers of unfinished work", () => {
    expect(linesWith(/\b(TODO|FIXME|XXX)\b/, others)).toEqual([]);
  });

  test("contain no absolute paths of a developer's machine", () => {
    expect(linesWith(/(^|[\s"'`(=])(\/work\/|\/root\/|\/home\/\w+\/|\/Users\/\w+\/)/, others)).toEqual([]);
  });

  test("contain no package registry, and no URLs in the lock file", () => {
    expect(linesWith(/https?:\/\/[^\s"']*\b(registry|artifactory|nexus|verdaccio)\b/i, others)).toEqual([]);
    const lock = files.find(({ path }) => path === "package-lock.json");
    expect(lock?.text).toContain('"integrity"');
    expect(linesWith(/"resolved": "https?:/, [lock!])).toEqual([]);
  });

  test("include all optional packages in the lock file, because npm ci fails otherwise", () => {
    type Locked = Readonly<Record<string, { readonly optionalDependencies?: Readonly<Record<string, string>> }>>;
    const { packages } = JSON.parse(readFileSync(join(PROJECT_ROOT, "package-lock.json"), "utf8")) as { packages: Locked };
    const wanted = Object.values(packages).flatMap(({ optionalDependencies }) => Object.keys(optionalDependencies ?? {}));
    expect(wanted.length).toBeGreaterThan(20);
    expect(wanted.filter((name) => packages[`node_modules/${name}`] === undefined)).toEqual([]);
  });

  // The scripts for examples, fixtures and benchmarks contain `using`, which the oldest supported Node cannot parse.
  test.each(["linux x64", "linux arm64", "darwin x64", "darwin arm64", "win32 x64"])("make npm ci install Node 24 on %s", (platform) => {
    type Locked = Readonly<Record<string, { version: string; os?: string; cpu?: string; bin?: { node?: string } }>>;
    const { packages } = JSON.parse(readFileSync(join(PROJECT_ROOT, "package-lock.json"), "utf8")) as { packages: Locked };
    const nodes = Object.values(packages).filter(({ bin, os, cpu }) => bin?.node !== undefined && `${os} ${cpu}` === platform);
    expect(nodes.map(({ version }) => version)).toEqual([expect.stringMatching(/^24\./)]);
  });

  test("have names that Windows and case-insensitive file systems can check out", () => {
    const paths = files.map(({ path }) => path.toLowerCase());
    expect(new Set(paths).size).toBe(paths.length);
    expect(paths.filter((path) => /[<>:"|?*\\]|(^|\/)(con|prn|aux|nul|com\d|lpt\d)([./]|$)/.test(path))).toEqual([]);
  });

  test("pin every dependency to one version", () => {
    const { dependencies, devDependencies } = JSON.parse(readFileSync(join(PROJECT_ROOT, "package.json"), "utf8")) as Record<
      string,
      Record<string, string>
    >;
    const versions = Object.entries({ ...dependencies, ...devDependencies });
    expect(versions.length).toBeGreaterThan(5);
    expect(versions.filter(([, version]) => !/^((npm:.+@)?\d+\.\d+\.\d+|file:.*)$/.test(version))).toEqual([]);
  });
});

describe("the package", () => {
  test("has a source file for each of its entries", () => {
    type Entry = { readonly default: string; readonly "quorate-source": string };
    type Entries = Readonly<Record<string, string | Entry>>;
    const { exports } = JSON.parse(readFileSync(join(PROJECT_ROOT, "package.json"), "utf8")) as { exports: Entries };
    const entries = Object.values(exports).filter((entry) => typeof entry !== "string");
    expect(entries.length).toBeGreaterThan(3);
    const sources = entries.map((entry) => entry.default.replace(/^\.\/dist\//, "").replace(/\.js$/, ".ts"));
    expect(sources.filter((source) => !product.some(({ path }) => path === source))).toEqual([]);
    // The first matching condition applies, so imports by package name use the sources in this repository.
    expect(entries.map((entry) => Object.entries(entry)[0])).toEqual(sources.map((source) => ["quorate-source", `./${source}`]));
  });
});

describe("sources of the product", () => {
  test("start with a comment that describes the file", () => {
    expect(product.filter(({ text }) => !/^(#!.*\n)?\/\*\*/.test(text)).map(({ path }) => path)).toEqual([]);
  });

  test("have a docstring for each long exported function, unless it is the file's only export", () => {
    expect(product.flatMap(undocumented)).toEqual([]);
  });

  test("leave the layout of queue keys to queue-keys.ts", () => {
    const layout = /["`}^]\/?[idfxgn]\\?\/|\[[idfx]{2,}\]\\\/|"\/?(cfg|len)"|"\/condition"/;
    const sources = [...product, ...files.filter(({ path }) => /^console\/.*(?<!\.test)\.tsx?$/.test(path))];
    // The store imports the table of permissions, which therefore imports no recipe.
    const allowed = ["core/recipes/queues/queue-keys.ts", "core/tokens/verbs.ts"];
    expect(sources.filter(({ text }) => layout.test(text)).map(({ path }) => path)).toEqual(allowed);
  });

  // V8 makes a hidden class for each such object, which keeps whatever the getter refers to until a full collection.
  test("make objects with getters once, and not for each request", () => {
    const once = ["core/api/v3/services/services.ts"]; // for a stream
    const found = product.flatMap(({ path, text }) => {
      const lines = text.split("\n");
      return lines.flatMap((line, at) => {
        const indent = /^( +)get \w+\(/.exec(line)?.[1];
        const around = indent && lines.slice(0, at).findLast((before) => before !== "" && !before.startsWith(indent));
        return around && !/\bclass\b|\binterface\b/.test(around) ? [path] : [];
      });
    });
    expect(found.filter((path) => path.startsWith("core/"))).toEqual(once);
  });

  test("have no index files", () => {
    expect(product.filter(({ path }) => basename(path) === "index.ts").map(({ path }) => path)).toEqual([]);
  });
});

/** Maximum length in lines of an exported function without a docstring. */
const SHORT_LINES = 24;

function undocumented({ path, text }: SourceFile): string[] {
  const lines = text.split("\n");
  const isExport = (line: string): boolean => /^export (async )?(function|class|const)/.test(line);
  if (lines.filter(isExport).length < 2) return [];
  return lines.flatMap((line, at) => {
    if (!/^export (async )?function/.test(line) || lines[at - 1]?.trim().endsWith("*/")) return [];
    const length = lines.slice(at).findIndex((later) => later === "}");
    return length > SHORT_LINES ? [`${path}:${at + 1} ${line}`] : [];
  });
}

/** Ports without a contract test, with the reason. */
const NO_SUITE: Readonly<Record<string, string>> = {
  "core/replica/clock-port.ts": "returns only two numbers from the host",
  "core/replica/consensus/consensus-port.ts": "Solo and Raft have different rules for proposals, and each has its own tests",
  "core/recipes/push/outbound-port.ts": "what it may reach differs by platform: see adapters/outbound and test/system/worker/push.test.ts",
  "core/api/metrics-port.ts": "returns a single text, which test/system/node/process.test.ts and the conformance cases check",
};

describe("ports", () => {
  const ports = files.map(({ path }) => path).filter((path) => /^(core|client)\/.*-port\.ts$/.test(path));
  const suites = files.map(({ path }) => path).filter((path) => /^test\/support\/contracts\/[^/]*-port\.ts$/.test(path));

  test("each have a contract test with the same name, or a reason for its absence", () => {
    expect(ports.length).toBeGreaterThan(3);
    const without = ports.filter((path) => !suites.includes(`test/support/contracts/${basename(path)}`) && NO_SUITE[path] === undefined);
    expect(without).toEqual([]);
  });

  test("exist for each contract test", () => {
    expect(suites.filter((suite) => !ports.some((port) => basename(port) === basename(suite)))).toEqual([]);
  });

  test("have a reason only if they exist and have no contract test", () => {
    expect(
      Object.keys(NO_SUITE).filter((path) => !ports.includes(path) || suites.includes(`test/support/contracts/${basename(path)}`)),
    ).toEqual([]);
  });
});

/** Files that violate one rule each: the path, the content, and texts that the report must contain. */
const PLANTS: readonly (readonly [path: string, text: string, report: readonly string[]])[] = [
  ["core/a1.ts", 'import { readFileSync } from "node:fs";\nexport const a = readFileSync;\n', ["no-restricted-imports", "through a port"]],
  [
    "core/a2.ts",
    'import type { A } from "../adapters/some/a.ts";\nexport type B = A;\n',
    ["no-restricted-imports", "Adapters implement ports"],
  ],
  [
    "core/a3.ts",
    'import type { A } from "../runtime-node/a.ts";\nexport type B = A;\n',
    ["no-restricted-imports", "Runtimes choose parts"],
  ],
  ["core/a4.ts", 'import type { A } from "../client/a.ts";\nexport type B = A;\n', ["no-restricted-imports", "use the port"]],
  ["core/raft/a5.ts", 'import type { A } from "../store/a.ts";\nexport type B = A;\n', ["no-restricted-imports", "pure state machine"]],
  ["core/raft/a6.ts", 'import "node:fs";\n', ["no-restricted-imports", "through a port"]],
  ["core/store/a7.ts", 'import type { A } from "../replica/a.ts";\nexport type B = A;\n', ["no-restricted-imports", "who drives it"]],
  ["adapters/a8.ts", 'import type { A } from "../runtime-node/a.ts";\nexport type B = A;\n', ["no-restricted-imports"]],
  ["client/a9.ts", 'import { A } from "../core/store/a.ts";\nexport const a = A;\n', ["no-restricted-imports", "types of the store only"]],
  ["client/a10.ts", 'import "zod";\n', ["no-restricted-imports", "nothing of the server"]],
  ["client/a11.ts", 'import "node:fs";\n', ["no-restricted-imports", "runs everywhere"]],
  ["client/a12.ts", "export const chance = (): number => Math.random();\n", ["no-restricted-properties", "randomBytes"]],
  ["client/wire/a13.ts", 'import "../transport/a.ts";\n', ["no-restricted-imports", "one direction"]],
  ["client/transport/node/a14.ts", 'import "../../operations/a.ts";\n', ["no-restricted-imports", "one direction"]],
  ["client/keys/a15.ts", 'import "../queues/a.ts";\n', ["no-restricted-imports", "one direction"]],
  ["client/keys/a16.ts", 'import "node:fs";\n', ["no-restricted-imports", "runs everywhere"]],
  ["core/health/a17.ts", 'import "../api/a.ts";\n', ["no-restricted-imports", "one direction"]],
  ["core/leader/a18.ts", 'import "../health/a.ts";\n', ["no-restricted-imports", "one direction"]],
  ["core/access/a19.ts", 'import "../local-store/a.ts";\n', ["no-restricted-imports", "one direction"]],
  ["core/local-store/a25.ts", 'import "../leader/a.ts";\n', ["no-restricted-imports", "one direction"]],
  ["core/replica/a20.ts", 'import "../access/a.ts";\n', ["no-restricted-imports", "one direction"]],
  ["core/recipes/a21.ts", 'import "../api/a.ts";\n', ["no-restricted-imports", "one direction"]],
  ["core/leader/a22.ts", 'import "node:fs";\n', ["no-restricted-imports", "through a port"]],
  ["client/a23.ts", 'import "../core/leader/a.ts";\n', ["no-restricted-imports", "nothing of the server"]],
  ["runtime-node/import/a24.ts", 'import "../cli/a.ts";\n', ["no-restricted-imports", "only main.ts"]],
  ["core/b1.ts", "export const now = (): number => Date.now();\n", ["no-restricted-globals", "clock-port"]],
  ["core/b2.ts", "export const later = (f: () => void): unknown => setTimeout(f, 1);\n", ["no-restricted-globals", "tick()"]],
  ["core/b3.ts", "export const id = (): string => crypto.randomUUID();\n", ["no-restricted-properties", "randomBytes"]],
  ["core/b4.ts", "export const now = (): number => performance.now();\n", ["no-restricted-globals", "clock-port"]],
  ["core/b5.ts", 'export const get = (): unknown => fetch("http://x");\n', ["no-restricted-globals", "transport port"]],
  ["core/b6.ts", "export const chance = (): number => Math.random();\n", ["no-restricted-properties", "seeded"]],
  ["core/c1.ts", 'import { d } from "./c2.ts";\nexport const c = (): unknown => d;\n', ["no-cycle"]],
  ["core/c2.ts", 'import { c } from "./c1.ts";\nexport const d = (): unknown => c;\n', ["no-cycle"]],
  ["core/d1.ts", "export const a = (b: any): unknown => b;\n", ["no-explicit-any"]],
  ["core/d2.ts", "export const a = (b: unknown): boolean => b == 1;\n", ["eqeqeq"]],
  ["core/d3.ts", 'export const a = (): never => {\n  throw "text";\n};\n', ["only-throw-error"]],
  ["core/d4.ts", 'import { T } from "./d5.ts";\nexport type U = T;\n', ["consistent-type-imports"]],
  ["core/d6.ts", "export const a = (b: () => Promise<void>): void => {\n  b();\n};\n", ["no-floating-promises"]],
  [
    "core/d7.ts",
    'export function a(b: "x" | "y"): number {\n  switch (b) {\n    case "x":\n      return 1;\n  }\n  return 2;\n}\n',
    ["switch-exhaustiveness-check"],
  ],
  ["core/d8.ts", 'console.log("x");\n', ["no-console"]],
];

/** Files that violate no rule. */
const CLEAN: readonly (readonly [path: string, text: string])[] = [
  ["core/d5.ts", "export type T = number;\n"],
  ["core/store/a.ts", "export type A = number;\n"],
  ["core/replica/a.ts", "export type A = number;\n"],
  ["runtime-node/a.ts", "export type A = number;\nconsole.log(Date.now(), Math.random());\n"],
  ["client/a.ts", 'import type { A as B } from "../core/store/a.ts";\nexport type A = B;\n'],
  ["client/operations/a.ts", 'import "../../core/d5.ts";\nimport "../a.ts";\nimport "../transport/a.ts";\n'],
  ["core/api/a.ts", 'import "../health/a.ts";\n'],
  ["core/health/a.ts", 'import "../leader/a.ts";\n'],
  ["core/leader/a.ts", 'import "../local-store/a.ts";\n'],
  ["core/local-store/a.ts", 'import "../access/a.ts";\n'],
  ["core/access/a.ts", 'import "../replica/a.ts";\n'],
  ["runtime-node/main.ts", 'import "./cli/a.ts";\n'],
  ["runtime-node/cli/a.ts", 'import "../a.ts";\n'],
  ["adapters/some/a.ts", 'import "node:fs";\nexport type A = number;\n'],
];

/** Creates a folder with this repository's rules and the given files. */
function plant(given: readonly (readonly [path: string, text: string, ...rest: unknown[]])[]): string {
  const dir = tempDir("tidy");
  copyFileSync(join(PROJECT_ROOT, "oxlint.config.ts"), join(dir, "oxlint.config.ts"));
  copyFileSync(join(PROJECT_ROOT, "tsconfig.base.json"), join(dir, "tsconfig.base.json"));
  writeFileSync(join(dir, "package.json"), '{ "type": "module" }\n');
  linkDirectory(join(PROJECT_ROOT, "node_modules"), join(dir, "node_modules"));
  for (const [path, text] of given) {
    mkdirSync(join(dir, dirname(path)), { recursive: true });
    writeFileSync(join(dir, path), text);
  }
  return dir;
}

/** Runs a script in node_modules. Its command in `.bin` would need a shell on Windows. */
function runTool(cwd: string, script: string, ...args: string[]): { readonly stdout: string; readonly stderr: string } {
  return spawnSync(process.execPath, [join(PROJECT_ROOT, "node_modules", script), ...args], { cwd, encoding: "utf8" });
}

describe("oxlint", () => {
  interface Report {
    readonly message: string;
    readonly code: string;
    readonly help?: string;
    readonly filename: string;
  }
  let reports: readonly Report[] = [];
  beforeAll(() => {
    const dir = plant([...PLANTS, ...CLEAN]);
    writeFileSync(join(dir, "tsconfig.json"), '{ "extends": "./tsconfig.base.json", "include": ["**/*.ts"] }\n');
    const { stdout, stderr } = runTool(dir, "oxlint/bin/oxlint", "--format=json", "core", "adapters", "runtime-node", "client");
    expect(stdout, stderr).toContain('"diagnostics"');
    reports = (JSON.parse(stdout) as { diagnostics: Report[] }).diagnostics.map((one) => ({ ...one, filename: withSlashes(one.filename) }));
  });

  test.each(PLANTS)("reports the violation in %s", (path, _text, words) => {
    const mine = reports.filter(({ filename }) => filename === path).map(({ code, message, help }) => `${code}: ${message} ${help ?? ""}`);
    for (const word of words) expect(mine.join("\n")).toContain(word);
  });

  test.each(CLEAN)("reports nothing for %s", (path) => {
    expect(reports.filter(({ filename }) => filename === path)).toEqual([]);
  });
});

describe("the compiler", () => {
  /** Returns the output of `tsc` for an additional file in a folder of the core. */
  function compile(path: string, text: string): string {
    const dir = plant([[path, text]]);
    for (const config of ["core/tsconfig.json", "core/api/tsconfig.json"]) {
      mkdirSync(join(dir, dirname(config)), { recursive: true });
      copyFileSync(join(PROJECT_ROOT, config), join(dir, config));
    }
    cpSync(join(PROJECT_ROOT, "core", "globals.d.ts"), join(dir, "core", "globals.d.ts"));
    const { stdout, stderr } = runTool(dir, "typescript/bin/tsc", "-p", join(dir, dirname(path)), "--noEmit", "--composite", "false");
    return stdout + stderr;
  }

  test.each([
    ["process", "export const a = process.pid;\n"],
    ["Buffer", "export const a = Buffer.alloc(1);\n"],
    ["setTimeout", "export const a = (): unknown => setTimeout(() => {}, 1);\n"],
    ["fetch", "export const a = fetch;\n"],
    ["performance", "export const a = performance.now();\n"],
    ["node:fs", 'import { readFileSync } from "node:fs";\nexport const a = readFileSync;\n'],
  ])("does not allow %s in the core", (name, text) => {
    expect(compile("core/planted.ts", text)).toMatch(new RegExp(`Cannot find (name|module) '${name}'`));
  });

  test("allows fetch but not process in the API", () => {
    expect(compile("core/api/planted.ts", "export const a = process.pid;\n")).toContain("Cannot find name 'process'");
    expect(compile("core/api/planted.ts", "export const a: typeof Request = Request;\n")).toBe("");
  });
});
