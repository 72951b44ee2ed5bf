/**
 * Counts the keys of a history and sums the hashes of their newest versions, using 13 bytes per key. Keys are identified by a 64-bit hash.
 * With 3,000,000 keys, the probability of a collision is 1 in 4,000,000, so use the result only for display.
 */
import { hashPart } from "../../core/store/mvcc/version.ts";
import type { LocatedVersion } from "./version-reader.ts";

/** Number of keys for which a table takes 54 MB. */
export const KEYS_MAX = 2_500_000;
/** Seeds of the two hashes. Any other numbers would do. */
const SEEDS = [0x2545f491, 0x9e3779b9] as const;

/** An open-addressing hash table that never fills up (Knuth, "The Art of Computer Programming", volume 3, section 6.4). */
export class KeySums {
  /** The two hashes of a key, and that of its newest version, or 0. */
  readonly #words: Int32Array;
  readonly #isLive: Uint8Array;
  readonly #mask: number;
  keyCount = 0;
  /** Modulo 2^32. */
  hash = 0;

  /** @param keys maximum number of keys */
  constructor(keys: number) {
    const places = 2 ** Math.ceil(Math.log2((keys * 4) / 3));
    this.#words = new Int32Array(places * 3);
    this.#isLive = new Uint8Array(places);
    this.#mask = places - 1;
  }

  /** Adds the next version of a key. @param hash that of the version */
  add({ kv: { view, keyAt, keyEnd }, isDeletion }: LocatedVersion, hash: number): void {
    const words = this.#words;
    const first = hashPart(SEEDS[0], view, keyAt, keyEnd) | 1; // 0 marks an empty slot
    const second = hashPart(SEEDS[1], view, keyAt, keyEnd);
    let slot = (second ^ (second >>> 15)) & this.#mask;
    while (words[slot * 3] !== 0 && (words[slot * 3] !== first || words[slot * 3 + 1] !== second)) slot = (slot + 1) & this.#mask;
    const at = slot * 3;
    words[at] = first;
    words[at + 1] = second;
    this.keyCount += (isDeletion ? 0 : 1) - this.#isLive[slot]!;
    this.#isLive[slot] = isDeletion ? 0 : 1;
    const now = isDeletion ? 0 : hash | 0;
    this.hash = (this.hash + now - words[at + 2]!) | 0;
    words[at + 2] = now;
  }
}
