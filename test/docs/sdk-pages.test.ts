/** The SDK reference, which docs/.typedoc generates from the JSDoc. */
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runCommand } from "../helpers/run-command.ts";
import { PROJECT_ROOT } from "../helpers/start-quorate.ts";
import { tempDir } from "../helpers/temp-dir.ts";
import { INSTALL_MS, entriesOf } from "../pack/install.ts";

const REFERENCE = join(PROJECT_ROOT, "docs", "reference");

function pagesIn(folder: string): Record<string, string> {
  const names = readdirSync(folder).filter((name) => name.startsWith("sdk"));
  return Object.fromEntries(names.map((name) => [name, readFileSync(join(folder, name), "utf8")]));
}

test("the SDK reference is up to date; otherwise run npm run docs:generate", { timeout: INSTALL_MS }, async () => {
  const folder = tempDir("sdk-pages");
  const { code, stderr } = await runCommand(process.execPath, [join(PROJECT_ROOT, "docs", ".typedoc", "generate.ts"), folder], INSTALL_MS);
  expect(code, stderr).toBe(0);
  expect(pagesIn(REFERENCE)).toEqual(pagesIn(folder));
});

test("it has every entry point of quorate-client, and a section for every value that the client exports", async () => {
  const pages = pagesIn(REFERENCE);
  for (const entry of entriesOf(join(PROJECT_ROOT, "quorate-client")))
    expect(pages["sdk.md"]).toContain(`| \`quorate-client${entry.slice(1)}\` |`);
  const names = Object.keys(await import("../../client/all.ts"));
  expect(names.length).toBeGreaterThan(100);
  const text = Object.values(pages).join("\n");
  expect(names.filter((name) => !new RegExp(`^### ${name}( |$)`, "m").test(text))).toEqual([]);
});

test("every property in it has a description", () => {
  const rows = Object.values(pagesIn(REFERENCE)).flatMap((text) => text.split("\n"));
  expect(rows.filter((row) => /^\| `.*\| +\|$/.test(row))).toEqual([]);
});
