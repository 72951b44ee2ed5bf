/** Reads and writes the versions of keys: the sections VERSIONS, with all retained versions, and LIVE, with the existing keys. */
import { type Bytes, EMPTY, standalone, successor } from "../../core/bytes/bytes.ts";
import { type KeyValue, NO_LEASE } from "../../core/store/command.ts";
import type { KeyBounds } from "../../core/store/mvcc/key-range.ts";
import { isLive, makeTombstone, makeVersion } from "../../core/store/mvcc/version.ts";
import {
  type Entry,
  LIVE,
  type Span,
  VERSIONS,
  endOf,
  pack,
  packWithBody,
  splitVersionKey,
  unpackWithBody,
  versionKey,
  wholeSection,
} from "./entries.ts";
import type { Tables } from "./tables.ts";

/** Version 0 is a tombstone. `type` is the content type. */
type Fields = [created: number, version: number, lease: string | null, type: Bytes | null];

const fieldsOf = (kv: KeyValue): Fields => [kv.createRevision, kv.version, kv.lease === NO_LEASE ? null : kv.lease, kv.contentType ?? null];

/** Keys and values are copied, because a part of a page would keep the whole page in memory. */
function decodeVersion([entryKey, packed]: Entry): KeyValue {
  const [shared, mod] = splitVersionKey(entryKey);
  const key = standalone(shared);
  const [[created, version, lease, type], value] = unpackWithBody<Fields>(packed);
  if (version === 0) return makeTombstone(key, mod);
  return makeVersion(key, standalone(value), created, mod, version, lease ?? NO_LEASE, type ?? undefined);
}

/** `repeat` shares its parts, so the placeholder of a large value needs hardly any memory. */
function decodeHead(key: Bytes, packed: string): KeyValue {
  const [mod, created, version, lease, type, size] = JSON.parse(packed) as [number, ...Fields, number];
  return makeVersion(key, " ".repeat(size) as Bytes, created, mod, version, lease ?? NO_LEASE, type ?? undefined);
}

const liveIn = ({ from, to }: KeyBounds): Span => ({ from: LIVE + from, to: to === null ? endOf(LIVE) : LIVE + to });

/** A *head* is the newest version of an existing key, with a placeholder of the same length instead of its value. */
export class VersionEntries {
  readonly #tables: Tables;

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  head(key: Bytes): KeyValue | undefined {
    const packed = this.#tables.get(LIVE + key);
    return packed === undefined ? undefined : decodeHead(key, packed);
  }

  *heads(bounds: KeyBounds, reverse = false): Generator<KeyValue, void, void> {
    for (const [key, packed] of this.#tables.scan(liveIn(bounds), reverse)) yield decodeHead(standalone(key.slice(1) as Bytes), packed);
  }

  /** Counts the existing keys. */
  count(bounds: KeyBounds): number {
    return this.#tables.count(liveIn(bounds));
  }

  /** The version that a revision has written. */
  version(key: Bytes, revision: number): KeyValue | undefined {
    const entryKey = versionKey(key, revision);
    const packed = this.#tables.get(entryKey);
    return packed === undefined ? undefined : decodeVersion([entryKey, packed]);
  }

  withValue(head: KeyValue): KeyValue {
    return head.value === EMPTY ? head : this.version(head.key, head.modRevision)!;
  }

  /** The newest version at or before a revision, which may be a tombstone. */
  newestAt(key: Bytes, revision: number): KeyValue | undefined {
    const entry = this.#tables.first({ from: versionKey(key, 0), to: versionKey(key, revision + 1) }, true);
    return entry && decodeVersion(entry);
  }

  /** The keys that have any retained version. Takes one seek for each, however many versions it has. */
  *keys(bounds: KeyBounds, reverse = false): Generator<Bytes, void, void> {
    let [from, to] = [versionKey(bounds.from, 0), bounds.to === null ? endOf(VERSIONS) : versionKey(bounds.to, 0)];
    for (let entry; (entry = this.#tables.first({ from, to }, reverse)) !== undefined;) {
      const key = standalone(splitVersionKey(entry[0])[0]);
      yield key;
      if (reverse) to = versionKey(key, 0);
      else from = versionKey(successor(key), 0);
    }
  }

  /** The versions of a key from a revision on, up to and including `last`. */
  versionsOf(key: Bytes, first: number, last: number): Generator<KeyValue, void, void> {
    return this.#versionsIn({ from: versionKey(key, first), to: versionKey(key, last + 1) });
  }

  /** All versions, in order of key and revision, from a version of `key` on. */
  versionsFrom(key: Bytes, first: number): Generator<KeyValue, void, void> {
    return this.#versionsIn({ from: versionKey(key, first), to: endOf(VERSIONS) });
  }

  *#versionsIn(span: Span): Generator<KeyValue, void, void> {
    for (const entry of this.#tables.scan(span)) yield decodeVersion(entry);
  }

  /** Stores a version, and lists or unlists its key. */
  writeNewest(kv: KeyValue): void {
    if (isLive(kv)) this.#tables.set(LIVE + kv.key, pack([kv.modRevision, ...fieldsOf(kv), kv.value.length]));
    else this.#tables.delete(LIVE + kv.key);
    this.write(kv);
  }

  write(kv: KeyValue): void {
    this.#tables.set(versionKey(kv.key, kv.modRevision), packWithBody(fieldsOf(kv), kv.value));
  }

  /** Deletes a version that is not the newest of an existing key. */
  remove({ key, modRevision }: KeyValue): void {
    this.#tables.delete(versionKey(key, modRevision));
  }

  clear(): void {
    for (const section of [LIVE, VERSIONS]) this.#tables.clear(wholeSection(section));
  }
}
