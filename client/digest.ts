/** Hashes strings from requests, so that any content and length fits into a key. */
import { hexOf } from "../core/bytes/digest.ts";
import { utf8Encode } from "../core/bytes/utf8.ts";
import { errBadField } from "../core/errors.ts";

/** Longest name that the store accepts, in bytes. */
const NAME_BYTES_MAX = 256;

/** As hexadecimal digits. */
export async function digest(parts: readonly unknown[], rest = new Uint8Array()): Promise<string> {
  const all = await new Blob([JSON.stringify(parts), rest]).arrayBuffer();
  return hexOf(new Uint8Array(await crypto.subtle.digest("SHA-256", all)));
}

/** Returns a name that the store accepts: the text itself, or the digest of one that is empty or too long. @throws QuorateError `badField` */
export async function nameFrom(key: string | number | bigint): Promise<string> {
  const text = Number.isFinite(key) || typeof key === "bigint" ? `${key}` : key;
  // In JavaScript, a header that is missing is undefined.
  if (typeof text !== "string") throw errBadField("key", `key must be text; it is ${String(text)}`);
  return text === "" || utf8Encode(text).length > NAME_BYTES_MAX ? `sha256-${await digest([text])}` : text;
}
