/**
 * Writes that replace the value of one key, of which the last call wins. Each is a compare-and-swap, and only the last call tries again.
 * No call waits for an earlier one, which may be slow, or belong to a request that a serverless runtime has ended.
 */

/** The result of one compare-and-swap. */
export interface Swap {
  /** Whether the key has the new value. */
  readonly isDone: boolean;
  /** Revision of the key afterwards; 0: it does not exist. */
  readonly modRevision: number;
}

export class LatestWrite {
  /** Revision of the key, as far as it is known. */
  modRevision: number;
  #calls = 0;
  #latest: Promise<number> | undefined;
  #running = 0;

  constructor(modRevision: number) {
    this.modRevision = modRevision;
  }

  /** Whether all calls have ended. */
  get isIdle(): boolean {
    return this.#running === 0;
  }

  /** Repeats `swap` until it is done. A call that a later one has replaced gets the outcome of that one. @returns the key's revision */
  write(swap: (expected: number) => Promise<Swap>): Promise<number> {
    this.#running++;
    this.#latest = this.#repeat(swap, ++this.#calls).finally(() => this.#running--);
    return this.#latest;
  }

  async #repeat(swap: (expected: number) => Promise<Swap>, call: number): Promise<number> {
    for (;;) {
      const expected = this.modRevision;
      const { isDone, modRevision } = await swap(expected);
      // A deletion or a restore lowers the revision. A late response must not.
      this.modRevision = this.modRevision === expected ? modRevision : Math.max(this.modRevision, modRevision);
      if (isDone) return modRevision;
      if (call < this.#calls) return this.#latest!;
    }
  }
}
