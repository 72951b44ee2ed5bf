/**
 * Finds a version among the writes of the open revision. A transaction may delete all keys and rewrite thousands of them, and a linear
 * search for each would take seconds.
 *
 * So would a map of all writes. But tombstones are mostly contiguous in memory, so a sparse index suffices.
 */
import { assert } from "../../invariant.ts";
import { HEAD_BYTES, type VersionRef, UNIT_BITS } from "./version-block.ts";

/** Distance between the refs of adjacent tombstones. */
const TOMBSTONE_UNITS = HEAD_BYTES >>> UNIT_BITS;
const STRIDE = 64;

/** A sparse index of the positions in a list of refs that grows at its end. */
export class PendingPositions {
  readonly #refs: VersionRef[];
  readonly #index = new Map<VersionRef, number>();
  #indexedTo = 0;

  /** @param refs not copied. May end with holes, which are filled later */
  constructor(refs: VersionRef[]) {
    this.#refs = refs;
  }

  /** Replaces a ref in the list. @returns its position */
  replace(old: VersionRef, ref: VersionRef): number {
    this.#indexNew();
    const at = this.#find(old);
    assert(at >= 0, () => "a version of the open revision is not among its writes");
    this.#refs[at] = ref;
    this.#index.set(ref, at);
    return at;
  }

  #indexNew(): void {
    const refs = this.#refs;
    let at = this.#indexedTo;
    for (; at < refs.length && refs[at] !== undefined; at++) {
      if (at % STRIDE === 0 || refs[at] !== refs[at - 1]! + TOMBSTONE_UNITS) this.#index.set(refs[at]!, at);
    }
    this.#indexedTo = at;
  }

  #find(ref: VersionRef): number {
    for (let back = 0; back < STRIDE; back++) {
      const at = this.#index.get(ref - back * TOMBSTONE_UNITS);
      if (at !== undefined && this.#refs[at + back] === ref) return at + back;
    }
    return this.#refs.indexOf(ref); // compaction has moved it
  }
}
