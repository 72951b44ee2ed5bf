/**
 * Encodes response headers (HPACK, RFC 7541 section 6) without a dynamic table or Huffman coding. The blocks are small, and most can be
 * encoded once for all connections.
 */
import type { Bytes } from "../../core/bytes/bytes.ts";

/** Statuses in the static table (appendix A). */
const STATUSES = ["200", "204", "206", "304", "400", "404", "500"];
const FIRST_STATUS = 8;
/** The static index of the name `:status`, for other statuses. */
const STATUS_NAME = "\x08";

/**
 * @param status null for trailers
 * @param fields alternating names in lower case and values, as byte strings without line breaks
 */
export function headerBlock(status: string | null, fields: readonly string[]): Bytes {
  let block = "";
  if (status !== null) {
    const index = STATUSES.indexOf(status);
    block = index < 0 ? STATUS_NAME + text(status) : String.fromCharCode(0x80 + FIRST_STATUS + index);
  }
  for (let at = 0; at < fields.length; at += 2) block += `\0${text(fields[at]!)}${text(fields[at + 1]!)}`;
  return block as Bytes;
}

/** A length (section 5.1, with a prefix of 7 bits) and the text. */
function text(value: string): string {
  const max = 127;
  if (value.length < max) return String.fromCharCode(value.length) + value;
  let length = String.fromCharCode(max);
  let rest = value.length - max;
  for (; rest >= 128; rest >>>= 7) length += String.fromCharCode((rest & 127) | 128);
  return length + String.fromCharCode(rest) + value;
}
