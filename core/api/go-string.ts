/**
 * Encodes strings like Go's JSON encoder, for etcd's APIs: `<`, `>`, `&`, U+2028 and U+2029 are escaped, and invalid UTF-8 becomes U+FFFD.
 * Input and output are byte strings, and are never converted to UTF-16.
 */
import { type Bytes, ascii, bytesFrom, toUint8Array, viewOf, writeBytes } from "../bytes/bytes.ts";

// oxlint-disable-next-line no-control-regex -- control characters are what this searches for
const NEEDS_CARE = /["\\<>&\x00-\x1f\x80-\xff]/;

/** Encodes a JSON string literal, including its quotes. */
export function jsonString(text: Bytes): string {
  if (!NEEDS_CARE.test(text)) return `"${text}"`;
  return ESCAPED_AS_IN_GO.test(text) ? `"${escaped(text)}"` : JSON.stringify(text);
}

/** Characters that the much faster `JSON.stringify` would encode differently. */
// oxlint-disable-next-line no-control-regex -- as above
const ESCAPED_AS_IN_GO = /[<>&\x08\f\x80-\xff]/;
/** Size of the buffer for escapes and the text between them. One string per escape would take 100 ms for a million escapes. */
const SCRATCH_BYTES = 16 * 1024;
/** An escape is copied as two words, whatever its length. */
const SLOT_BYTES = 8;
/** Indexed by ASCII code, followed by three extra entries. Empty for characters that need no escape. */
const ESCAPES = [...Array.from({ length: 0x80 }, (_, code) => asciiEscape(code) ?? ""), "\\ufffd", "\\u2028", "\\u2029"];
const [NONE, INVALID, LINE_SEPARATOR] = [0x20, 0x80, 0x81];
const LENGTHS = Uint8Array.from(ESCAPES, ({ length }) => length);
const SLOTS = new DataView(toUint8Array(ascii(ESCAPES.map((escape) => escape.padEnd(SLOT_BYTES)).join(""))).buffer);
const SCRATCH = new DataView(new ArrayBuffer(SCRATCH_BYTES));
/** Created lazily, after the host has selected its fastest view type. */
let scratchBytes: Uint8Array | undefined;

function escaped(text: Bytes): string {
  const memory = (scratchBytes ??= viewOf(SCRATCH.buffer));
  let out = "";
  let end = 0;
  let from = 0; // [from, at) is copied unchanged
  for (let at = 0, width = 1; at < text.length; at += width) {
    const code = text.charCodeAt(at);
    width = code < 0x80 ? 1 : utf8Width(text, at, code);
    const escape = code < 0x80 ? code : width === 0 ? INVALID : code === 0xe2 ? separatorAt(text, at) : NONE;
    if (LENGTHS[escape] === 0) continue;
    if (end + at - from + SLOT_BYTES > SCRATCH_BYTES) {
      out += bytesFrom(memory, 0, end) + text.slice(from, at);
      end = 0;
    } else if (at > from) {
      writeBytes(text.slice(from, at) as Bytes, memory, end);
      end += at - from;
    }
    SCRATCH.setInt32(end, SLOTS.getInt32(escape * SLOT_BYTES));
    SCRATCH.setInt32(end + 4, SLOTS.getInt32(escape * SLOT_BYTES + 4));
    end += LENGTHS[escape]!;
    width ||= 1;
    from = at + width;
  }
  return out + bytesFrom(memory, 0, end) + text.slice(from);
}

/** The escape of a valid character that begins with 0xe2, if it is U+2028 or U+2029. */
function separatorAt(text: Bytes, at: number): number {
  const last = text.charCodeAt(at + 2);
  return text.charCodeAt(at + 1) === 0x80 && (last | 1) === 0xa9 ? LINE_SEPARATOR + (last & 1) : NONE;
}

function asciiEscape(code: number): string | undefined {
  if (code === 0x22) return '\\"';
  if (code === 0x5c) return "\\\\";
  if (code === 0x0a) return "\\n";
  if (code === 0x0d) return "\\r";
  if (code === 0x09) return "\\t";
  if (code < 0x20 || code === 0x3c || code === 0x3e || code === 0x26) return "\\u00" + code.toString(16).padStart(2, "0");
  return undefined;
}

/** Length of the UTF-8 sequence at `at`; 0 if it is invalid (RFC 3629: shortest form, no surrogates, at most U+10FFFF). */
function utf8Width(text: Bytes, at: number, first: number): number {
  const width = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  if (first < 0xc2 || first > 0xf4) return 0;
  for (let next = 1; next < width; next++) if ((text.charCodeAt(at + next) & 0xc0) !== 0x80) return 0;
  const second = text.charCodeAt(at + 1);
  if (first === 0xe0 && second < 0xa0) return 0;
  if (first === 0xed && second > 0x9f) return 0;
  if (first === 0xf0 && second < 0x90) return 0;
  if (first === 0xf4 && second > 0x8f) return 0;
  return width;
}
