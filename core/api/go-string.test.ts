import { describe, expect, test } from "vitest";
import { type Bytes, ascii } from "../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";
import { jsonString } from "./go-string.ts";

describe("jsonString()", () => {
  test("escapes like Go's encoder", () => {
    expect(jsonString(ascii('a"\\<b>&\n\r\t\b\f\0\x1f\x7f'))).toBe(
      '"a\\"\\\\\\u003cb\\u003e\\u0026\\n\\r\\t\\u0008\\u000c\\u0000\\u001f\x7f"',
    );
    expect(jsonString(utf8Encode("x\u2028y\u2029\u202a"))).toBe(`"x\\u2028y\\u2029${utf8Encode("\u202a")}"`);
  });

  test("escapes each character in the same way, whatever else the text has", () => {
    for (let code = 0; code < 256; code++) {
      const text = `"${String.fromCharCode(code)}`;
      expect(jsonString(text as Bytes)).toBe(jsonString(`${text}<` as Bytes).replace(/\\u003c"$/, '"'));
    }
  });

  test("keeps valid UTF-8 and replaces each invalid byte", () => {
    for (const text of ["é", "日本", "😀", "\u{10ffff}", "\ud7ff", "\ue000"])
      expect(jsonString(utf8Encode(text))).toBe(`"${utf8Encode(text)}"`);
    expect(jsonString("\xc3(" as Bytes)).toBe('"\\ufffd("');
    expect(jsonString("\xe2\x80" as Bytes)).toBe('"\\ufffd\\ufffd"');
    expect(jsonString("\xed\xa0\x80" as Bytes)).toBe('"\\ufffd\\ufffd\\ufffd"'); // a surrogate
    expect(jsonString("\xc0\xaf\xf5\xff\xf0\x80\x80\x80" as Bytes)).toBe(`"${"\\ufffd".repeat(8)}"`);
  });

  test("escapes long text with thousands of escapes", () => {
    for (let lead = 0; lead < 7; lead++) {
      const text = "a".repeat(lead) + "\u0001😀<".repeat(5_000);
      expect(JSON.parse(utf8Decode(jsonString(utf8Encode(text)) as Bytes))).toBe(text);
    }
  });

  test("escapes text with runs of any length between its escapes", () => {
    const text = [0, 1, 47, 48, 16_370, 16_378, 3, 16_384, 50_000, 2].map((run) => "a".repeat(run)).join("<");
    expect(jsonString(ascii(text))).toBe(`"${text.replaceAll("<", "\\u003c")}"`);
  });

  test("can be parsed back, for all pairs of bytes", () => {
    for (let high = 0; high < 256; high++) {
      for (let low = 0; low < 256; low++) {
        const bytes = String.fromCharCode(high, low, 0x41) as Bytes;
        // Go replaces each invalid byte, TextDecoder each sequence that begins like a character.
        const once = (text: string) => text.replace(/\ufffd+/g, "\ufffd");
        expect(once(JSON.parse(utf8Decode(jsonString(bytes) as Bytes)) as string)).toBe(once(utf8Decode(bytes)));
      }
    }
  });
});
