/** What `quorate config get` prints, `config publish` and `import` read back. */
import { expect, test } from "vitest";
import type { Bytes } from "../../core/bytes/bytes.ts";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { parseExactly } from "../../core/exact-json.ts";
import { parseConfigValue } from "../../core/recipes/config/values.ts";
import { readConfigValues } from "../cli/import/config-values.ts";
import { InputFile } from "./input-file.ts";
import { printedJson, printedLines } from "./printed-config.ts";
import { type Format, readSource } from "./read-source.ts";

const fileOf = (bytes: string, name = "standard input"): InputFile => InputFile.of(name, Buffer.from(bytes, "latin1"));
const published = (bytes: string, name?: string, format?: Format): Promise<Map<string, Bytes>> =>
  readConfigValues(fileOf(bytes, name), { name: "copy", format, store: undefined });
const meaningOf = (values: Map<string, Bytes>): string =>
  JSON.stringify([...values].map(([key, value]) => [key, parseConfigValue(value, parseExactly)]));

const JSON_VALUES = [
  "1.50",
  "-0",
  "1e3",
  "912345678901234567",
  '{\r\n"a": [1.10]\n}',
  '["a #b"]',
  " 1",
  '"C:\\\\new\\t"',
  '"\\ud800"',
  '"a\\"b"',
];
const TEXT_VALUES = [
  "",
  "db-1",
  "a #b",
  "a#b",
  " a ",
  "'a'",
  "`a`",
  '"a',
  "a\nb=c",
  "a\rb",
  "a\u2028b",
  "a\u00a0",
  "\ufeffa",
  "a\0",
  "ü\\n",
];
const KEYS = ["__proto__", "a/b", "a b", "a=b", "#a", "export a", '"a"', "a\nb", "ü", "[a]", "a: b", "---"];

test.each([...[...JSON_VALUES, ...TEXT_VALUES].map((value) => ["key", value]), ...KEYS.map((key) => [key, '"x: y"'])])(
  "the key %j with the value %j is copied unchanged",
  async (key, value) => {
    const values = new Map([[key, utf8Encode(value)]]);
    for (const name of [undefined, "saved.env"]) expect(meaningOf(await published(printedLines(values), name))).toBe(meaningOf(values));
    expect(await published(utf8Encode(JSON.stringify(printedJson(values, 7))))).toEqual(values);
  },
);

test("simple values are printed as a .env file", () => {
  const values = new Map(Object.entries({ a: '"x y"', b: "1.5", c: "db-1", d: '{"e":[true]}' }) as [string, Bytes][]);
  expect(printedLines(values)).toBe('a="x y"\nb=1.5\nc=db-1\nd={"e":[true]}\n');
});

test("a binary value is copied as JSON, and refused as a line", async () => {
  const values = new Map([["a", "\xff\nb=1" as Bytes]]);
  expect(await published(JSON.stringify(printedJson(values, 7)))).toEqual(values);
  await expect(published(printedLines(values))).rejects.toThrow("not UTF-8");
});

test("import takes the text of the strings", async () => {
  const source = await readSource(fileOf(printedLines(new Map([["a", '"C:\\\\new"' as Bytes]]))), undefined);
  expect([...source.entries()]).toEqual([{ key: btoa("a"), value: btoa("C:\\new") }]);
});

test("the reply of the HTTP API is copied too", async () => {
  const reply = `{"revision":7,"values":{"a":1.50,"b":"1","c":"x"},"bytes":{"c":"${btoa("x")}"},"revisions":{"a":7,"b":7,"c":7}}`;
  expect(Object.fromEntries(await published(reply))).toEqual({ a: "1.50", b: '"1"', c: "x" });
  expect([...(await published(reply, "a.json", "yaml")).keys()]).toContain("revisions");
});

test("output that cannot be told from another format is refused", async () => {
  await expect(published('"revision" : 7\n"a" : "1"\n')).rejects.toThrow("-w json");
  const filtered = 'a=1\nb="C:\\\\temp"\n';
  await expect(published(filtered)).rejects.toThrow(/line 2: .*--format env/);
  expect((await published(filtered, ".env")).get("b")).toBe(JSON.stringify("C:\\\\temp"));
});
