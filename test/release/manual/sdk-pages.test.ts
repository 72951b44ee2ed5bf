/** The SDK reference, which docs/.typedoc generates from the JSDoc. */
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runCommand } from "../../support/host/run-command.ts";
import { PROJECT_ROOT } from "../../support/servers/start-quorate.ts";
import { tempDir } from "../../support/host/temp-dir.ts";
import { INSTALL_MS, entriesOf } from "../../system/packages/install.ts";
import { WITH_EXAMPLE, examplesIn } from "../../system/manual/jsdoc-examples.ts";
import { compileAgainstSources } from "../../system/manual/programs.ts";

const REFERENCE = join(PROJECT_ROOT, "docs", "reference");

function pagesIn(folder: string): Record<string, string> {
  const names = readdirSync(folder).filter((name) => name.startsWith("sdk"));
  return Object.fromEntries(names.map((name) => [name, readFileSync(join(folder, name), "utf8")]));
}

const TEXT = Object.values(pagesIn(REFERENCE)).join("\n");

/** Counts the headings, lines under a method, and rows of the index that document a name. */
function placesOf(name: string): number {
  return (
    TEXT.match(new RegExp(`^(### ${name}( \\(\\w+\\))?$|Function: <code>${name}\\(|\\| \`${name}[(\`]|- \`${name}\`: Use )`, "gm"))
      ?.length ?? 0
  );
}

test("the SDK reference is up to date; otherwise run npm run docs:generate", { timeout: INSTALL_MS }, async () => {
  const folder = tempDir("sdk-pages");
  const { code, stderr } = await runCommand(process.execPath, [join(PROJECT_ROOT, "docs", ".typedoc", "generate.ts"), folder], INSTALL_MS);
  expect(code, stderr).toBe(0);
  expect(pagesIn(REFERENCE)).toEqual(pagesIn(folder));
});

test("it has every entry point of quorate-client, and a heading or a line for every value that the client exports", async () => {
  const pages = pagesIn(REFERENCE);
  const entries = entriesOf(join(PROJECT_ROOT, "client"));
  expect(entries.filter((entry) => !pages["sdk.md"]!.includes(`| \`quorate-client${entry.slice(1)}\` |`))).toEqual([]);
  const names = Object.keys({ ...(await import("../../../client/all.ts")), ...(await import("../../../client/tiny.ts")) });
  expect(names.length).toBeGreaterThan(100);
  expect(names.filter((name) => placesOf(name) !== 1)).toEqual([]);
});

test("every method of the client has one entry, on the page of its topic", async () => {
  const { FullClient } = await import("../../../client/all.ts");
  const methods = Object.getOwnPropertyNames(FullClient.prototype).filter((name) => name !== "constructor");
  expect(methods.length).toBeGreaterThan(20);
  expect(methods.filter((name) => placesOf(`q.${name}`) !== 1)).toEqual([]);
});

test("a method has the description and the errors of its function", () => {
  const entry = TEXT.split(/^#+ /m).find((text) => text.startsWith("q.counter().add\n"));
  expect(entry).toMatch(/Adds to a counter.*\*\*Throws\*\* `conflict`.*\n\nFunction: <code>addToCounter\(q, name, /);
});

test("a shared option is described once, and named wherever it applies", () => {
  expect(TEXT.match(/Cancels the call\./g)).toHaveLength(1);
  expect(TEXT).toMatch(/^#### PutOptions\n(?:(?!#).*\n)*- `signal\?`: see \[CallOptions\]/m);
});

test("every property in it has a description", () => {
  const properties = TEXT.match(/^- <code><b>[^<]+<\/b>: .*/gm)!;
  expect(properties.length).toBeGreaterThan(300);
  expect(properties.filter((line) => line.endsWith("</code>"))).toEqual([]);
  expect(TEXT.match(/^\| `.*\| +\|$/gm)).toBeNull();
});

/** test/system/packages/doc-samples.ts checks that the packages contain them. */
test("the examples in the JSDoc compile", { timeout: INSTALL_MS }, () => {
  const examples = examplesIn(PROJECT_ROOT, "client/{*,!(dist)/**/*}.ts");
  expect(examples.map(({ name }) => name)).toEqual(WITH_EXAMPLE);
  expect(compileAgainstSources(examples)).toEqual([]);
});
