/** Converts the names of keys, so that no string stands for two keys, and a call never reaches another key than the one it names. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { errBadField } from "../../core/errors.ts";
import { NOT_WELL_FORMED, isWellFormed, plainTextOf } from "../../core/values/text.ts";

/** If the name is not UTF-8, its bytes from 0x80 become U+DC80 and up, which `encodeKey` refuses. U+FFFD would name another key. */
export function decodeKey(key: Bytes): string {
  return plainTextOf(key) ?? key.replace(/[\x80-\xff]/g, (byte) => String.fromCharCode(0xdc00 + byte.charCodeAt(0)));
}

/** @throws QuorateError `badField` for a lone surrogate */
export function encodeKey(key: string): Bytes {
  if (isWellFormed(key)) return utf8Encode(key);
  throw errBadField("key", `the key ${JSON.stringify(key)} ${NOT_WELL_FORMED}. If it is a listed name that is not UTF-8, use the HTTP API`);
}
