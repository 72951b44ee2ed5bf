/** Every test belongs to one suite, every suite has a documented command, and `.ci/run` calls the commands that users do. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { PROJECT_ROOT } from "./helpers/start-quorate.ts";
import { RULES, SUITES, filesOf, findTests } from "./suites.ts";

const read = (path: string): string => readFileSync(join(PROJECT_ROOT, path), "utf8");

test("every test file is in exactly one suite", () => {
  const all = globSync("**/*.test.ts", { cwd: PROJECT_ROOT, exclude: ["**/node_modules", "dist"] }).toSorted();
  expect(SUITES.flatMap(filesOf).toSorted()).toEqual(all);
  expect(filesOf("all").toSorted()).toEqual(all);
  expect(filesOf("quick").length).toBeGreaterThan(100);
  expect(filesOf("integration").length).toBeGreaterThan(50);
});

test("every pattern matches a file", () => {
  expect(RULES.flatMap(([, patterns]) => patterns).filter((pattern) => findTests(pattern).length === 0)).toEqual([]);
});

test.each([...SUITES.filter((suite) => suite !== "quick"), "all"])("npm run test:%s exists and is documented", (suite) => {
  expect(read("package.json")).toContain(`"test:${suite}": "vitest run --mode ${suite}"`);
  expect(read("docs/internals/contributing.md")).toContain(`\`npm run test:${suite}\``);
});

test(".ci/run runs the second command of README.md, the format check and the integration tests, once each", () => {
  const second = [...read("README.md").matchAll(/^```sh\n(.*?)\n```$/gms)][1]![1]!;
  expect(second).toBe("npm ci && npm test");
  const runs = [...read(".ci/run").matchAll(/\brun ".*?" "(.*)"/g)].map(([, command]) => command);
  expect(runs).toEqual([second, "npm run format:check", expect.stringMatching(/ npm run test:integration$/)]);
});
