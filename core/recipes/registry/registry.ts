/**
 * The keys and values of a registry: a list of live entries, such as the instances of a service or the members of a group. Each entry has
 * its own key under a common prefix, on a lease that its owner renews, so that it expires if the owner dies.
 *
 *     <prefix><id>     a JSON object, with `owner`: the hash of the secret, and `replaceable`: true if the owner gave none
 *     <prefix>.left    the last entry that left gracefully; written together with the deletion, to distinguish leaving from failing.
 *                      Only watchers of that event need it, so it ends with its lease. It also tells of the removal of expired entries
 *
 * Built on this:
 *
 *     entry-secrets.ts      who owns an entry
 *     register-entry.ts     creates an entry, or takes it over
 *     entry-operations.ts   reads, changes and removes one entry
 *     read-registry.ts      reads and watches all entries
 *     registration.ts       a session and an entry in one operation
 */
import { type Bytes, EMPTY, ascii } from "../../bytes/bytes.ts";
import type { KeyValue, LeaseId } from "../../store/command.ts";
import { readJson } from "../../values/json.ts";
import { nameOfSegment, segmentOf } from "../names.ts";
import { objectIn } from "../stored.ts";

/** The value of an entry. */
export type Value = Readonly<Record<string, unknown>>;

/** An entry of a registry. */
export interface Entry {
  readonly id: string;
  readonly value: Value;
  readonly lease: LeaseId;
  /** Revision at which it was created. It changes if the entry disappears and comes back. */
  readonly incarnation: number;
  /** Revision of the last change. */
  readonly revision: number;
}

/** Names an entry. */
export interface EntryAddress {
  /** Of its registry. */
  readonly prefix: Bytes;
  readonly id: string;
}

/** Name of the key that records the last graceful leave. */
export const LEFT = ".left";
/** As the value of that key: all entries that had expired were removed. */
export const ALL_EXPIRED: Bytes = EMPTY;

/** A key of a registry. */
export interface EntryKey extends KeyValue {
  /** Its value, if the store has parsed it already. A member does so in steps for long ones. */
  readonly data?: Value | undefined;
  /** Its entry, if the store has one that its readers share. */
  readonly entry?: Entry | undefined;
}

/** Whether a key belongs to an entry. @param segment the key without the prefix */
export function isEntrySegment(segment: string): boolean {
  return segment !== LEFT && segment !== "" && !segment.includes("/");
}

/** Parses a key. @returns undefined if the key or its value is not an entry. */
export function entryIn(
  prefix: Bytes,
  { key, value, lease, createRevision, modRevision, entry, data = objectIn(value, readJson) }: EntryKey,
): Entry | undefined {
  const segment = key.slice(prefix.length) as Bytes;
  if (!isEntrySegment(segment)) return undefined;
  return entry ?? (data && { id: nameOfSegment(segment), value: data, lease, incarnation: createRevision, revision: modRevision });
}

/** The key of an entry. @throws QuorateError `badField` */
export function registryKey(prefix: Bytes, id: string): Bytes {
  // An ID must not collide with the other keys under the prefix.
  return ascii(prefix + segmentOf(id, "id").replace(/^\./, "%2E"));
}

/** An entry's value without the fields that the registry adds. */
export function userFields({ owner: _, replaceable: __, ...data }: Value): Value {
  return data;
}
