/** Guards the parameters of type `Bytes` against JavaScript callers, whom no compiler keeps from passing plain text. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { errBadValue } from "../../core/errors.ts";

/**
 * Encodes a string as UTF-8 if it has characters that are no bytes. Any other string is a valid byte string, and stays as it is.
 * @throws QuorateError `badValue` if it is no string
 */
export function asBytes(value: Bytes): Bytes {
  if (typeof value !== "string") throw errBadValue("the value must be encoded with text.encode, bytes.encode or json().encode");
  return /[\u0100-\uffff]/.test(value) ? utf8Encode(value) : value;
}
