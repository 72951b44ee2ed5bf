/**
 * Tells a cache in constant time whether the keys under a prefix have changed, without reading them or their history.
 *
 * A prefix gets the next number of a counter when it is first asked for, and loses it with the next write under it. The numbers are local
 * to this object, and are not revisions.
 */
import { type Bytes, prefixEnd, standalone } from "../../bytes/bytes.ts";
import type { KeyRange } from "../command.ts";
import type { RevisionRecord } from "../version-store-port.ts";
import { RangeIndex } from "./range-index.ts";

/** Beyond this, the oldest prefix counts as changed. */
export const PREFIXES_MAX = 4_096;
/** After a revision with more keys, all prefixes count as changed, because looking up each key would delay other requests. */
export const REVISION_KEYS_MAX = 4_096;

interface Tracked extends KeyRange {
  readonly version: number;
}

/** The versions of one store's prefixes. */
export class PrefixVersions {
  /** The oldest first. */
  readonly #byPrefix = new Map<Bytes, Tracked>();
  #ranges = new RangeIndex<Tracked>();
  #latest = 0;

  /** Returns a number that is higher after any change under one of the prefixes. Rarely, it also rises without one. */
  of(prefixes: readonly Bytes[]): number {
    return Math.max(...prefixes.map((prefix) => (this.#byPrefix.get(prefix) ?? this.#track(prefix)).version));
  }

  /** Must be called for each revision, before anything reads it. */
  committed(record: RevisionRecord): void {
    if (this.#byPrefix.size === 0) return;
    const { parts } = record;
    const { length } = parts ?? record.kvs;
    if (length > REVISION_KEYS_MAX) {
      this.#byPrefix.clear();
      this.#ranges = new RangeIndex();
      return;
    }
    for (let at = 0; at < length; at++) {
      const key = parts?.key(at) ?? record.kvs[at]!.key;
      for (const changed of this.#ranges.containing(key)) this.#forget(changed);
    }
  }

  #track(prefix: Bytes): Tracked {
    if (this.#byPrefix.size === PREFIXES_MAX) this.#forget(this.#byPrefix.values().next().value!);
    const key = standalone(prefix);
    const tracked = { key, end: prefixEnd(key), version: ++this.#latest };
    this.#byPrefix.set(key, tracked);
    this.#ranges.set(tracked, tracked);
    return tracked;
  }

  #forget(tracked: Tracked): void {
    this.#byPrefix.delete(tracked.key);
    this.#ranges.delete(tracked);
  }
}
