/**
 * Limits the bytes read and the keys scanned without yielding. Large values are slow to read and may exhaust memory. A historical
 * read may also have to skip any number of keys that did not exist at its revision.
 */
export class ReadBudget {
  #bytesLeft: number;
  #scanLeft: number;
  #isFirst = true;
  /** Whether the read had to end before all of its keys were found. */
  isSpent = false;
  /** Whether the read scanned too many keys. Its result is then invalid, and `LongRange` can compute it in slices. */
  isTooLong = false;

  /** @param bytes size of the keys and values @param scanMax number of keys and changes to scan */
  constructor(bytes: number, scanMax = Infinity) {
    this.#bytesLeft = bytes;
    this.#scanLeft = scanMax;
  }

  /** Charges one value. The first always fits. @returns false if it exceeds the remaining budget */
  take(bytes: number): boolean {
    if (this.isSpent || (!this.#isFirst && bytes > this.#bytesLeft)) {
      this.isSpent = true;
      return false;
    }
    this.#isFirst = false;
    this.#bytesLeft -= bytes;
    return true;
  }

  /** Charges several values together. @returns false, without charging anything, if they do not fit */
  takeAll(keys: number, bytes: number): boolean {
    if (keys > this.#scanLeft || bytes > this.#bytesLeft) return false;
    this.#scanLeft -= keys;
    this.#bytesLeft -= bytes;
    return true;
  }

  /** Number of keys that may still be scanned. Negative once the budget is exceeded. */
  get scanLeft(): number {
    return this.#scanLeft;
  }

  /** Charges scanned keys. @returns false if they exceed the remaining budget */
  scan(keys = 1): boolean {
    this.#scanLeft -= keys;
    if (this.#scanLeft < 0) this.isSpent = this.isTooLong = true;
    return !this.isTooLong;
  }
}

/** This many keys and value bytes take a fraction of a millisecond to read and encode, so hundreds of such reads add little latency. */
export const FEW_KEYS = 128;
export const FEW_BYTES = 32 * 1024;
export const fewKeys = (): ReadBudget => new ReadBudget(FEW_BYTES, FEW_KEYS);

/** Reading this many bytes costs as much as scanning a key. */
const BYTES_PER_COST = 512;
/** The cost of reading bytes, in keys scanned. */
export const costOfBytes = (bytes: number): number => Math.floor(bytes / BYTES_PER_COST);

/** Cuts work on keys into slices, in which a long key counts as several. */
export class KeySlices {
  readonly #costMax: number;
  #spent = 0;

  /** @param costMax number of short keys in a slice */
  constructor(costMax: number) {
    this.#costMax = costMax;
  }

  /** Counts a key of this length. @returns whether the slice ends with it */
  endsWith(bytes: number): boolean {
    this.#spent += 1 + costOfBytes(bytes);
    if (this.#spent < this.#costMax) return false;
    this.#spent = 0;
    return true;
  }
}
