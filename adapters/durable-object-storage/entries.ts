/**
 * The state of a namespace as one sorted map of byte strings. The first character of a key names its section. See docs/formats/tables.md.
 *
 * Sections are migrated in this order. In the row format, some are only an index of another section, and must therefore precede it.
 */
import type { Bytes } from "../../core/bytes/bytes.ts";

export type Entry = readonly [key: string, value: string];

/** A single entry: counts, sizes, hashes and the applied index. */
export const TOTALS = "a";
/** Deadline and lease ID, without a value. An index of DEADLINES. */
export const DUE = "b";
/** Lease ID: its deadline. */
export const DEADLINES = "c";
/** Lease ID: the lease. */
export const LEASES = "d";
/** Lease ID, a space and an attached key, without a value. */
export const LEASE_KEYS = "e";
/** Client: the position of its session. An index of SESSIONS. */
export const CLIENTS = "f";
/** Position in the order of use: the session. */
export const SESSIONS = "g";
/** Existing key: its newest version, without the value. An index of VERSIONS. */
export const LIVE = "h";
/** Revision: its record. */
export const REVISIONS = "i";
/** Key and revision: the version. */
export const VERSIONS = "j";
/** Subject of a rate limit: when it is due, and its usages. This section and the next have no row format. */
export const SUBJECTS = "k";
/** That time and the subject, without a value. An index of SUBJECTS. */
export const SUBJECTS_DUE = "l";

/** The first key after a section. */
export const endOf = (section: string): string => String.fromCharCode(section.charCodeAt(0) + 1);

/** All keys are at least FIRST_KEY, and below END_KEY. */
export const FIRST_KEY = TOTALS;
export const END_KEY = endOf(SUBJECTS_DUE);
/** Keys from here on are always in pages. */
export const ROWS_END = endOf(VERSIONS);

/** The keys from `from` up to, but not including, `to`. */
export interface Span {
  readonly from: string;
  readonly to: string;
}

export const wholeSection = (section: string): Span => ({ from: section, to: endOf(section) });

/** The operations that both formats provide. */
export interface SortedEntries {
  get(key: string): string | undefined;
  set(key: string, value: string): void;
  delete(key: string): void;
  /** The first or last entries of a span within one section: at most `limit`, fewer if they are large, and none only if there are none. */
  batch(span: Span, reverse: boolean, limit: number): Entry[];
  count(span: Span): number;
}

/** Length of a number in a key. */
export const NUMBER_BYTES = 7;

/** Encodes a non-negative safe integer so that byte order is numeric order. */
export function sortable(value: number): string {
  const [high, low] = [Math.floor(value / 2 ** 32), value >>> 0];
  return String.fromCharCode(high >>> 16, (high >>> 8) & 255, high & 255, low >>> 24, (low >>> 16) & 255, (low >>> 8) & 255, low & 255);
}

/** Decodes the result of `sortable` at a position of a key. */
export function numberAt(key: string, at: number): number {
  let value = 0;
  for (let next = at; next < at + NUMBER_BYTES; next++) value = value * 256 + key.charCodeAt(next);
  return value;
}

/** Zero bytes are escaped, so that the versions of a key precede those of all longer keys. */
export const versionKey = (key: Bytes, revision: number): string => `${VERSIONS}${key.replaceAll("\0", "\0\x01")}\0\0${sortable(revision)}`;

/** The reverse of `versionKey`. */
export function splitVersionKey(entryKey: string): [key: Bytes, revision: number] {
  const end = entryKey.indexOf("\0\0");
  return [entryKey.slice(1, end).replaceAll("\0\x01", "\0") as Bytes, numberAt(entryKey, end + 2)];
}

export type Field = string | number | null;

/** Encodes fields as a JSON array with one byte per character. */
export function pack(fields: readonly Field[]): string {
  return JSON.stringify(fields).replaceAll(/[\u0100-\uffff]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Encodes fields, followed by a line feed and raw bytes. */
export const packWithBody = (fields: readonly Field[], body: string): string => `${pack(fields)}\n${body}`;

/** The reverse of `packWithBody`. */
export function unpackWithBody<Fields extends readonly Field[]>(value: string): [fields: Fields, body: Bytes] {
  const end = value.indexOf("\n");
  return [JSON.parse(value.slice(0, end)) as Fields, value.slice(end + 1) as Bytes];
}

/** Bytes that `joinStrings` adds to each string. */
export const LENGTH_BYTES = 4;

/** Concatenates byte strings, each preceded by its length. */
export function joinStrings(strings: readonly string[]): Bytes {
  const parts: string[] = [];
  for (const string of strings) {
    const { length } = string;
    parts.push(String.fromCharCode(length >>> 24, (length >>> 16) & 255, (length >>> 8) & 255, length & 255), string);
  }
  return parts.join("") as Bytes;
}

/** The reverse of `joinStrings`. The results share the memory of `joined`. */
export function splitStrings(joined: string): string[] {
  const strings: string[] = [];
  for (let at = 0; at < joined.length;) {
    let length = 0;
    for (const end = at + LENGTH_BYTES; at < end; at++) length = length * 256 + joined.charCodeAt(at);
    strings.push(joined.slice(at, (at += length)));
  }
  return strings;
}

/** The position of the first of some sorted keys that is not below `key`. */
export function lowerBound(keys: readonly string[], key: string): number {
  let [low, high] = [0, keys.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (keys[middle]! < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
