/** Keys and values for display and editing: text if the bytes are valid UTF-8, otherwise base64, so that binary data survives unchanged. */
import { type Bytes, prefixEnd } from "../core/bytes/bytes.ts";
import { decodeBase64, encodeBase64 } from "../core/bytes/base64.ts";
import { utf8Decode, utf8Encode } from "../core/bytes/utf8.ts";

/** Message of the v3 gateway: bytes in base64, numbers as strings, zero values omitted. */
export interface KeyValueMessage {
  readonly key: string;
  readonly value?: string;
  readonly create_revision: string;
  readonly mod_revision: string;
  readonly version: string;
  readonly lease?: string;
}

export interface RangeMessage {
  readonly header: { readonly revision: string };
  readonly kvs?: readonly KeyValueMessage[];
  readonly more?: boolean;
  readonly count?: string;
}

/** @throws Error if the text is not base64 */
export function bytesOf(base64: string): Bytes {
  const bytes = decodeBase64(base64);
  if (bytes === undefined || bytes === null) throw new Error("not valid base64");
  return bytes;
}

export const base64Of = (bytes: Bytes): string => encodeBase64(bytes);

/** Returns undefined if the bytes are not valid UTF-8. */
export function decodeIfUtf8(bytes: Bytes): string | undefined {
  const text = utf8Decode(bytes);
  return utf8Encode(text) === bytes ? text : undefined;
}

/** Text for display. In binary data, unprintable bytes are escaped as `\xNN`. */
export function shown(bytes: Bytes): string {
  return decodeIfUtf8(bytes) ?? bytes.replace(/[^\x20-\x7e]/g, (char) => `\\x${char.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

/** Part of a value that may be text. Characters cut in two at either end are left out, so that the rest stays valid UTF-8. */
export function partOf(bytes: Bytes, from: number, to: number): Bytes {
  const isWithin = (at: number): boolean => (bytes.charCodeAt(at) & 0xc0) === 0x80;
  let [start, end] = [Math.max(0, from), Math.min(to, bytes.length)];
  while (isWithin(start)) start++;
  while (isWithin(end)) end--;
  return bytes.slice(start, end) as Bytes;
}

/** Encodes a key as a path segment. Binary data becomes `~` and hex digits, as do `.` and `..`, which browsers remove from paths. */
export function keySegment(key: Bytes): string {
  const text = decodeIfUtf8(key);
  if (text !== undefined && !/^(?:~.*|\.\.?)$/s.test(text)) return encodeURIComponent(text);
  return `~${[...key].map((char) => char.charCodeAt(0).toString(16).padStart(2, "0")).join("")}`;
}

/** @param rest decoded path segment */
export function keyAt(rest: string): Bytes {
  if (!/^~([0-9a-f]{2})*$/.test(rest)) return utf8Encode(rest);
  return (rest.slice(1).match(/../g) ?? []).map((digits) => String.fromCharCode(Number.parseInt(digits, 16))).join("") as Bytes;
}

/** Bytes in the query of a URL. */
export const percentOf = (bytes: Bytes): string =>
  bytes.replace(/[^\w.-]/g, (char) => `%${char.charCodeAt(0).toString(16).padStart(2, "0")}`);

/** The name of a service, a queue and so on in a URL, in the same form as keys. */
export const nameSegment = (name: string): string => keySegment(utf8Encode(name));

/** @param rest decoded path segment */
export const nameAt = (rest: string): string => utf8Decode(keyAt(rest));

/** Range of all keys with a prefix. An empty prefix means all keys. */
export function rangeUnder(prefix: Bytes): { readonly key: string; readonly range_end: string } {
  if (prefix === "") return { key: base64Of("\0" as Bytes), range_end: base64Of("\0" as Bytes) };
  return { key: base64Of(prefix), range_end: base64Of(prefixEnd(prefix)) };
}
