import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { runtime } from "../helpers/runtimes.ts";

const MODULE = join(import.meta.dirname, "..", "..", "runtime-node", "process", "schema-thread.ts");

test.for(["deno", "bun"] as const)("a value is checked against a schema in a thread on %s", async (name, { skip }) => {
  const host = runtime(name) ?? skip(`${name} is not installed`);
  const script = `import(${JSON.stringify(MODULE)}).then(async ({ validateOffThread }) => {
    const checks = [{ instance: { a: 1 }, properties: {} }];
    const verdictOf = (schema, msMax) => validateOffThread({ schema, options: {}, entry: schema, checks }, msMax);
    for (const type of ["object", "string"]) console.log(String((await verdictOf({ type }, 60_000)).verdicts[0] === null));
    process.exit();
  });`;
  const args = name === "deno" ? ["eval", script] : ["-e", script];
  expect((await promisify(execFile)(host.command, args)).stdout).toBe("true\nfalse\n");
});
