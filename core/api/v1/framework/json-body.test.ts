import { expect, test } from "vitest";
import { type Bytes, EMPTY, ascii } from "../../../bytes/bytes.ts";
import { NESTING_MAX, isNestedDeeper } from "../../../json-text.ts";
import { unsliced } from "../../../flow/steps.ts";
import { isJson, parseJson, parseJsonInSteps, withoutMark } from "./json-body.ts";

const lists = (depth: number, inside = ""): string => "[".repeat(depth) + inside + "]".repeat(depth);

test("values are parsed up to the maximum nesting, and refused beyond it", () => {
  expect(JSON.stringify(parseJson(ascii(lists(NESTING_MAX)), "body"))).toBe(lists(NESTING_MAX));
  expect(() => parseJson(ascii(lists(NESTING_MAX + 1)), "body")).toThrow("body: must not be nested deeper than 500");
  expect(() => parseJson(ascii("{"), "body")).toThrow("body: must be valid JSON");
  expect(parseJson(EMPTY, "body")).toBe(undefined);
});

test.each([
  ["lists one after the other", `[${Array(20).fill("[]").join()}]`, false],
  ["brackets in text", `["${"[".repeat(20)}"]`, false],
  ["brackets in text after an escaped quote", `["\\"${"[".repeat(20)}"]`, false],
  ["lists after text that ends with a backslash", `["\\\\",${lists(20)}]`, true],
  ["lists and objects", `${'{"a":['.repeat(3)}1${"]}".repeat(3)}`, true],
])("%s", (_, text, expected) => expect(isNestedDeeper(text, 5)).toBe(expected));

const bytesOf = (text: string, encoding: "utf8" | "utf16le" | "latin1"): Bytes => Buffer.from(text, encoding).toString("latin1") as Bytes;

test("a byte order mark is ignored, and U+FFFD is a character like any other", () => {
  for (const text of ['{"a":"é\ufffd"}', '\ufeff{"a":"é\ufffd"}'])
    expect(parseJson(bytesOf(text, "utf8"), "body")).toEqual({ a: "é\ufffd" });
});

test.each([
  ["latin1", '{"a":"é"}'],
  ["utf16le", '{"a":"e"}'],
  ["utf16le", '\ufeff{"a":"e"}'],
] as const)("%s is refused: %j", (encoding, text) => {
  expect(() => parseJson(bytesOf(text, encoding), "body")).toThrow("body: must be in UTF-8, but has another encoding");
});

test("a byte order mark is stripped from JSON values, and other values are unchanged", () => {
  const json = '{"a":"é"}';
  const marked = `\ufeff${json}`;
  const bigEndian = Buffer.from(marked, "utf16le").swap16().toString("latin1") as Bytes;
  for (const saved of [bytesOf(json, "utf8"), bytesOf(marked, "utf8"), bytesOf(marked, "utf16le"), bigEndian])
    expect(unsliced(withoutMark(saved))).toBe(bytesOf(json, "utf8"));
  for (const other of ["\xef\xbb\xbftext", "\xff\xfe\0", "\xfe\xff", "\xff"]) expect(unsliced(withoutMark(other as Bytes))).toBe(other);
});

const dense = `[${Array(100_000).fill("{}").join()}]`;

test("a text with many entries is parsed and checked in many steps, and one with a long string in none", () => {
  expect(unsliced(parseJsonInSteps(ascii(dense), "body"))).toEqual(JSON.parse(dense));
  expect([...parseJsonInSteps(ascii(dense), "body")].length).toBeGreaterThan(50);
  expect(unsliced(isJson(dense))).toBe(true);
  expect([...isJson(dense)].length).toBeGreaterThan(30);
  expect([...parseJsonInSteps(ascii(`["${"v".repeat(1e6)}"]`), "body")]).toEqual([]);
});

test.each([
  [
    "a comma too many",
    dense.replace(/]$/, ",]"),
    "must be valid JSON: invalid character ']' looking for beginning of value at position 300001",
  ],
  ["no end", dense.slice(0, -1), "must be valid JSON: it ends too early"],
  ["a second value", `${dense} 1`, "must be valid JSON: there is more after position 300001"],
  ["too many levels", lists(NESTING_MAX - 1, dense), "must not be nested deeper than 500"],
])("such a text with %s is refused", (_, text, message) => {
  expect(() => unsliced(parseJsonInSteps(ascii(text), "body"))).toThrow(`body: ${message}`);
  expect(unsliced(isJson(text))).toBe(false);
});
