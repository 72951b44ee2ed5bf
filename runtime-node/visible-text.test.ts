import { expect, test } from "vitest";
import { inOneLine, visible } from "./visible-text.ts";

test("control characters and bidirectional marks are escaped", () => {
  expect(visible("a\x1b[2Jb\x07\x7f\x9b2J \u202etxt.exe\u2069 \u200f\u061c")).toBe(
    "a\\x1b[2Jb\\x07\\u007f\\u009b2J \\u202etxt.exe\\u2069 \\u200f\\u061c",
  );
  expect(visible("hidden\rshown\r\r\n")).toBe("hidden\\x0dshown\\x0d\r\n");
});

test("text in any language and line breaks are preserved", () => {
  const text = "é 日本語 שלום عربي 👩‍👩‍👧\tb\r\nc\n";
  expect(visible(text)).toBe(text);
  expect(inOneLine("a\tb\r\nc\n")).toBe("a\\tb\\r\\nc\\n");
});

test("JSON with escapes means the same", () => {
  const value = { name: "\x1b\x7f\x9b\u202e" };
  expect(JSON.parse(visible(JSON.stringify(value)))).toEqual(value);
});
