/**
 * The part of the log that is kept in memory: the entries after `offset` up to `last`, and the term of the entry at `offset`.
 *
 * A follower that needs entries at or below `offset` gets a snapshot. The core never reads entries back from disk, which keeps it
 * synchronous. A member without peers also forgets the content of entries that it has applied, but not their terms (`release`). This class does not know which entries are durable; see ready.ts.
 *
 * Invariants: indexes are contiguous, terms never decrease, and `bytes` is the sum of `entryBytes` of all entries.
 * Sources: Raft dissertation §3.5 (log matching), §5.3 (state kept about the compacted part).
 */
import { assert } from "../invariant.ts";
import type { Entry, Index, Term } from "./types.ts";

/** Fixed overhead in bytes that every entry adds to its payload in all limits. */
export const ENTRY_OVERHEAD = 32;

/** Size of an entry as counted by all limits. */
export function entryBytes(entry: Entry): number {
  return entry.data.length + ENTRY_OVERHEAD;
}

/** Stands for data that was released. */
const RELEASED = new Uint8Array(0);

/** Stands for the entries of a term that were released. There may be a hundred thousand of them, so they share it, and it has no index. */
function releasedOf(term: Term): Entry {
  return { term, index: 0, kind: "data", data: RELEASED };
}

export class RaftLog {
  #offset: Index;
  #released: Index = 0;
  #offsetTerm: Term;
  #entries: Entry[];
  #bytes = 0;
  #stub = releasedOf(0);

  /** @param entries contiguous and in order, the first at offset + 1. The log takes ownership of the array. */
  constructor(offset: Index, offsetTerm: Term, entries: Entry[]) {
    this.#offset = offset;
    this.#offsetTerm = offsetTerm;
    this.#entries = entries;
    let term = offsetTerm;
    for (const [at, entry] of entries.entries()) {
      assert(entry.index === offset + 1 + at, () => `log has a gap: found entry ${entry.index} instead of ${offset + 1 + at}`);
      assert(entry.term >= term, () => `log term decreases from ${term} to ${entry.term} at index ${entry.index}`);
      term = entry.term;
      this.#bytes += entryBytes(entry);
    }
  }

  get offset(): Index {
    return this.#offset;
  }

  get offsetTerm(): Term {
    return this.#offsetTerm;
  }

  get last(): Index {
    return this.#offset + this.#entries.length;
  }

  /** Entries up to this index cannot be sent to a follower. */
  get missing(): Index {
    return Math.max(this.#offset, this.#released);
  }

  get lastTerm(): Term {
    const count = this.#entries.length;
    return count === 0 ? this.#offsetTerm : (this.#entries[count - 1] as Entry).term;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The term of the entry at `index`; undefined below `offset` and after the end. */
  term(index: Index): Term | undefined {
    if (index === this.#offset) return this.#offsetTerm;
    return this.#entries[index - this.#offset - 1]?.term;
  }

  /** The entry at `index`. If it was released, that has only its term. */
  entry(index: Index): Entry | undefined {
    return this.#entries[index - this.#offset - 1];
  }

  /** Whether a log that ends in (index, term) is at least as up to date as this one: the election restriction of §3.6.1. */
  isUpToDate(index: Index, term: Term): boolean {
    return term > this.lastTerm || (term === this.lastTerm && index >= this.last);
  }

  append(entry: Entry): void {
    assert(entry.index === this.last + 1, () => `cannot append entry ${entry.index} after entry ${this.last}`);
    assert(entry.term >= this.lastTerm, () => `cannot append an entry of term ${entry.term} after term ${this.lastTerm}`);
    this.#entries.push(entry);
    this.#bytes += entryBytes(entry);
  }

  /** Removes all entries from `index` on. */
  truncate(index: Index): void {
    assert(index > this.#offset, () => `cannot truncate at ${index}: the retained log begins after ${this.#offset}`);
    while (this.last >= index) this.#bytes -= entryBytes(this.#entries.pop() as Entry);
  }

  /** Drops all entries up to and including `index`, which must be in the log. */
  trim(index: Index): void {
    if (index <= this.#offset) return;
    const term = this.term(index);
    assert(term !== undefined, () => `cannot trim to ${index}: the log ends at ${this.last}`);
    const count = index - this.#offset;
    for (let at = 0; at < count; at++) this.#bytes -= entryBytes(this.#entries[at] as Entry);
    this.#entries = this.#entries.slice(count);
    this.#offset = index;
    this.#offsetTerm = term;
  }

  /** Frees the data of all entries up to `index`, which nobody needs unless a member is added: that one gets a snapshot. */
  release(index: Index): void {
    assert(index <= this.last, () => `cannot release entry ${index}: the log ends at ${this.last}`);
    for (let at = this.missing + 1; at <= index; at++) {
      const { term, kind, data } = this.entry(at) as Entry;
      if (kind !== "data") continue; // configurations are still read
      if (this.#stub.term !== term) this.#stub = releasedOf(term);
      this.#entries[at - this.#offset - 1] = this.#stub;
      this.#bytes -= data.length;
    }
    this.#released = Math.max(this.#released, index);
  }

  /**
   * Returns entries from `from` on, in a new array.
   * @param to last entry to return
   * @param bytesMax soft limit. The first entry is always included, so that an entry above the limit can still be sent.
   */
  slice(from: Index, to: Index, bytesMax: number): Entry[] {
    const first = from - this.#offset - 1;
    assert(from > this.missing, () => `cannot read from ${from}: the retained log begins after ${this.missing}`);
    const end = Math.min(to - this.#offset, this.#entries.length);
    let bytes = 0;
    let at = first;
    for (; at < end; at++) {
      bytes += entryBytes(this.#entries[at] as Entry);
      if (bytes > bytesMax && at > first) break;
    }
    return this.#entries.slice(first, at);
  }

  /**
   * Finds the highest index at or below `index` whose term is at most `term`. Leader and follower both use it after a rejected append, to
   * skip a whole term per round trip instead of one entry.
   * @returns the index and its term; the term is 0 if the index lies below the retained part
   */
  lastAtMost(index: Index, term: Term): { index: Index; term: Term } {
    for (let at = Math.min(index, this.last); at > this.#offset; at--) {
      const found = (this.entry(at) as Entry).term;
      if (found <= term) return { index: at, term: found };
    }
    const clamped = Math.min(index, this.#offset);
    if (clamped === this.#offset && this.#offsetTerm <= term) return { index: clamped, term: this.#offsetTerm };
    return { index: clamped, term: 0 };
  }

  /** Copies the log. The immutable entries are shared. */
  clone(): RaftLog {
    const copy = new RaftLog(this.#offset, this.#offsetTerm, []);
    copy.#entries = this.#entries.slice();
    copy.#bytes = this.#bytes;
    copy.#released = this.#released;
    return copy;
  }
}
