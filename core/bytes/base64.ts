/**
 * Base64 as decoded by Go's `encoding/base64.StdEncoding`, which etcd's gateway uses (RFC 4648 §4): the standard alphabet with padding.
 * Line breaks are ignored, and everything else is rejected. `atob` alone is less strict.
 */
import type { Bytes } from "./bytes.ts";

/** Decodes standard base64. @returns undefined if the text is invalid */
export function decodeBase64(text: string): Bytes | undefined {
  return decodeStrictly(text) ?? (LINE_BREAK.test(text) ? decodeStrictly(text.replace(LINE_BREAKS, "")) : undefined);
}

const LINE_BREAK = /[\r\n]/;
const LINE_BREAKS = /[\r\n]/g;

/**
 * Decodes base64 without line breaks. `atob` checks the alphabet faster than a regular expression. What it wrongly accepts is detected by
 * the length: without padding, the text is not a multiple of four, and with white space, the result is too short.
 */
function decodeStrictly(text: string): Bytes | undefined {
  const { length } = text;
  if (length % 4 !== 0) return undefined;
  let padding = 0;
  if (text.charCodeAt(length - 1) === EQUALS) padding = text.charCodeAt(length - 2) === EQUALS ? 2 : 1;
  try {
    const bytes = atob(text) as Bytes;
    return bytes.length === (length / 4) * 3 - padding ? bytes : undefined;
  } catch {
    return undefined; // invalid characters
  }
}

const EQUALS = 0x3d;

/** Encodes standard base64 with padding. */
export function encodeBase64(bytes: Bytes): string {
  return btoa(bytes);
}

/** Encodes base64url without padding. The client needs it too, and has no dependencies. */
export function encodeBase64Url(bytes: Bytes): string {
  return btoa(bytes).replace(/\+/g, "-").replace(/\//g, "_").replace(/=+$/, "");
}

/** Decodes base64url without padding or unused bits, so that each value has only one encoding. */
export function decodeBase64Url(text: string): Bytes | undefined {
  if (!/^[A-Za-z0-9_-]*$/.test(text)) return undefined;
  try {
    const bytes = atob(text.replace(/-/g, "+").replace(/_/g, "/")) as Bytes;
    return encodeBase64Url(bytes) === text ? bytes : undefined;
  } catch {
    return undefined; // invalid length
  }
}
