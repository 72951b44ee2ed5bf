/** Byte strings in JSON, for replies and for the messages of subscriptions. */
import { encodeBase64 } from "../bytes/base64.ts";
import type { Bytes } from "../bytes/bytes.ts";
import { plainTextOf } from "./text.ts";

/** Converts bytes to text if that can be converted back to the same bytes, and to base64 otherwise. */
export function bytesToJson(value: Bytes): string | { base64: string } {
  return plainTextOf(value) ?? { base64: encodeBase64(value) };
}
