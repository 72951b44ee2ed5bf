/** The content type that is stored with a value. */
import type { Bytes } from "../../../bytes/bytes.ts";

/** The type of a value that was stored without one. */
export const UNTYPED = "application/octet-stream";
/** What curl sends by default, whatever the body is. */
export const FORM = "application/x-www-form-urlencoded";

/** Returns the type to store for a `Content-Type` header, if any. */
export function parseContentType(header: string | undefined): Bytes | undefined {
  return header === undefined || header === UNTYPED || header.startsWith(FORM) ? undefined : (header as Bytes);
}
