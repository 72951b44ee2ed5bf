/** The first view of the console loads quickly, also over a slow connection. */
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { buildConsole } from "../../../scripts/build-console.ts";

const BYTES_MAX = 105_000;

test("the first view is smaller than 105 kB, compressed", async () => {
  const files = await buildConsole();
  const nameOf = (start: string): string => [...files.keys()].find((name) => name.startsWith(`assets/${start}-`))!;
  /** The page, its style sheet, and the scripts that are loaded with the first one. */
  const first = new Set(["index.html", nameOf("console"), nameOf("main")]);
  for (const name of first) {
    const text = new TextDecoder().decode(files.get(name));
    for (const [, part] of text.matchAll(/(?:from|import)\s*"\.\/([\w-]+\.js)"/g)) first.add(`assets/${part}`);
  }
  expect(first.size).toBeGreaterThan(3);
  expect([...first].reduce((sum, name) => sum + gzipSync(files.get(name)!).length, 0)).toBeLessThan(BYTES_MAX);
});
