/** Converts values between text and UTF-8 without changing them. core/bytes/utf8.ts replaces what it cannot convert. */
import type { Bytes } from "../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";
import { errBadValue } from "../errors.ts";

const LONE_SURROGATE = /\p{Surrogate}/u;

/** Why a string that fails `isWellFormed` is refused. */
export const NOT_WELL_FORMED = "has half of a surrogate pair, which UTF-8 cannot hold: if the text was cut, use toWellFormed()";

/** Whether UTF-8 can hold a string. */
export const isWellFormed = (text: string): boolean => !LONE_SURROGATE.test(text);

/** @returns undefined if the bytes are not UTF-8 */
export function plainTextOf(stored: Bytes): string | undefined {
  const text = utf8Decode(stored);
  return !text.includes("\ufffd") || utf8Encode(text) === stored ? text : undefined;
}

/** @throws QuorateError `badValue` if the bytes are not UTF-8 */
export function decodeText(stored: Bytes): string {
  const text = plainTextOf(stored);
  if (text === undefined) throw errBadValue("the value is not UTF-8: read it as bytes");
  return text;
}

/** @throws QuorateError `badValue` for a lone surrogate */
export function encodeText(text: string): Bytes {
  if (!isWellFormed(text)) throw errBadValue(`the value ${NOT_WELL_FORMED}`);
  return utf8Encode(text);
}
