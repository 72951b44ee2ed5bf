/** Bytes as hexadecimal digits, and digests of text. */
import { toUint8Array } from "./bytes.ts";
import { utf8Encode } from "./utf8.ts";

export function hexOf(data: Uint8Array): string {
  // Every request ID passes through here, and `toString(16)` is several times slower.
  const digits = "0123456789abcdef";
  let hex = "";
  for (const byte of data) hex += digits[byte >> 4]! + digits[byte & 15]!;
  return hex;
}

/** The SHA-256 of a text in UTF-8, as hexadecimal digits. */
export async function sha256(text: string): Promise<string> {
  return hexOf(new Uint8Array(await crypto.subtle.digest("SHA-256", toUint8Array(utf8Encode(text)))));
}
