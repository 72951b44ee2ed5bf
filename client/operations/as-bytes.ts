/** Validates parameters of type `Bytes`, because JavaScript callers can pass any string. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { errBadValue } from "../../core/errors.ts";
import { encodeText } from "../../core/values/text.ts";

/**
 * Encodes a string as UTF-8 if it has characters above U+00FF. Any other string is already a byte string.
 * @throws QuorateError `badValue` if it is not a string
 */
export function asBytes(value: Bytes): Bytes {
  if (typeof value !== "string") throw errBadValue("the value must be encoded with text.encode, bytes.encode or json().encode");
  return /[\u0100-\uffff]/.test(value) ? encodeText(value) : value;
}
