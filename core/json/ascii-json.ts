/** Writes JSON in ASCII, which reads the same in any charset that a client may assume. */
import { type Bytes, fromUint8Array } from "../bytes/bytes.ts";

const NOT_ASCII = /[\u0080-\uffff]/;
const HEX_DIGITS = "0123456789abcdef";
/** The length of `\uXXXX`. */
const ESCAPE_BYTES = 6;

/** Escapes all other characters, which JSON has only in strings. @param text JSON, or any part of it */
export function asciiJson(text: string): Bytes {
  if (!NOT_ASCII.test(text)) return text as Bytes;
  // A callback of `replace` for each character would block the member on a large value.
  const bytes = new Uint8Array(text.length * ESCAPE_BYTES);
  let length = 0;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code < 0x80) {
      bytes[length++] = code;
      continue;
    }
    bytes[length++] = 0x5c; // \
    bytes[length++] = 0x75; // u
    for (let shift = 12; shift >= 0; shift -= 4) bytes[length++] = HEX_DIGITS.charCodeAt((code >> shift) & 0xf);
  }
  return fromUint8Array(bytes.subarray(0, length));
}
