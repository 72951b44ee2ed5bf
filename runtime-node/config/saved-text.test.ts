import { expect, test } from "vitest";
import { chunkDecoder, decodeText } from "./saved-text.ts";

const refuse = (why: string): Error => new Error(`it ${why}`);

test("a byte order mark and other line ends give the same text, wherever the chunks end", () => {
  for (const end of ["\n", "\r\n", "\r"]) {
    const bytes = Buffer.from(`\ufeffé${end}${end}\ufffd${end}`);
    const decode = chunkDecoder(refuse);
    expect(Array.from(bytes, (byte) => decode(Buffer.of(byte))).join("") + decode()).toBe("é\n\n\ufffd\n");
    expect(decodeText(bytes, refuse)).toBe("é\n\n\ufffd\n");
  }
});

test.each([
  ["UTF-16", "fffe61000a00"],
  ["big-endian UTF-16", "feff0061000a"],
  ["UTF-16 without a byte order mark", "61000a00"],
  ["UTF-32", "fffe000061000000"],
  ["Latin-1", "636166e90a"],
  ["half a character", "61c3"],
])("%s gets the same message, which quotes nothing", (_, hex) => {
  const expected = new Error("it is not UTF-8 text: save it as UTF-8. Windows PowerShell writes UTF-16 unless you pass -Encoding utf8");
  expect(() => decodeText(Buffer.from(hex, "hex"), refuse)).toThrow(expected);
});
