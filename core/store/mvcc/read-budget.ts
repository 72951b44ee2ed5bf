/**
 * Limits what a read does at once. Reading large values takes long, and they may need more memory than there is. A read of an earlier revision
 * may also have to pass over any number of keys that did not exist then.
 */
export class ReadBudget {
  #bytesLeft: number;
  #looksLeft: number;
  #isFirst = true;
  /** Whether the read had to end before all of its keys were found. */
  isSpent = false;
  /** Whether it has looked at too many keys. The result is then useless, and `LongRange` can find it in slices. */
  isTooLong = false;

  /** @param bytes size of the keys and values @param looks number of keys and changes to look at */
  constructor(bytes: number, looks = Infinity) {
    this.#bytesLeft = bytes;
    this.#looksLeft = looks;
  }

  /** Asks for another value. The first one is always granted. @returns false if it is too large for the rest */
  take(bytes: number): boolean {
    if (this.isSpent || (!this.#isFirst && bytes > this.#bytesLeft)) {
      this.isSpent = true;
      return false;
    }
    this.#isFirst = false;
    this.#bytesLeft -= bytes;
    return true;
  }

  /** Asks for several values together. @returns false if they do not fit; nothing is spent then */
  takeAll(keys: number, bytes: number): boolean {
    if (keys > this.#looksLeft || bytes > this.#bytesLeft) return false;
    this.#looksLeft -= keys;
    this.#bytesLeft -= bytes;
    return true;
  }

  /** Number of keys that may still be looked at. Negative if more were asked for. */
  get looksLeft(): number {
    return this.#looksLeft;
  }

  /** Asks to look at more keys. @returns false if they are too many for the rest */
  look(keys = 1): boolean {
    this.#looksLeft -= keys;
    if (this.#looksLeft < 0) this.isSpent = this.isTooLong = true;
    return !this.isTooLong;
  }
}

/** So many keys, and bytes of values, are read and encoded in a fraction of a millisecond. Hundreds of such reads at once delay nobody much. */
export const FEW_KEYS = 128;
export const FEW_BYTES = 32 * 1024;
export const fewKeys = (): ReadBudget => new ReadBudget(FEW_BYTES, FEW_KEYS);

/** Reading so many bytes takes as long as looking at a key. */
const LOOK_BYTES = 512;
/** As how many more keys so many bytes count in a slice of work. */
export const looksFor = (bytes: number): number => Math.floor(bytes / LOOK_BYTES);

/** Cuts work on keys into slices, in which a long key counts as several. */
export class KeySlices {
  readonly #looks: number;
  #spent = 0;

  /** @param looks number of short keys in a slice */
  constructor(looks: number) {
    this.#looks = looks;
  }

  /** Counts a key of this length. @returns whether the slice ends with it */
  endsWith(bytes: number): boolean {
    this.#spent += 1 + looksFor(bytes);
    if (this.#spent < this.#looks) return false;
    this.#spent = 0;
    return true;
  }
}
