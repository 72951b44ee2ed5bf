import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

test("a member does not load Node's implementation of fetch until something needs it", () => {
  const script = `await import(${JSON.stringify(new URL("../server.ts", import.meta.url).href)});
    console.log(process.moduleLoadList.filter((name) => name.includes("undici")).length);`;
  expect(execFileSync(process.execPath, ["--input-type=module", "--eval", script], { encoding: "utf8" }).trim()).toBe("0");
});
