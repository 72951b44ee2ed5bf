/** Compares this member's state with the leader's, at an entry that the leader chooses. Nothing here is part of the replicated state. */
import type { HashResult } from "./command.ts";

/** This member's state differs from the leader's. */
export interface HashMismatch {
  /** Index of the log at which the states were compared. */
  readonly index: number;
  /** The leader's hash. */
  readonly expected: number;
  readonly own: number;
}

export class HashMark {
  #last: { readonly index: number; readonly hash: number } | null = null;
  #onMismatch: ((mismatch: HashMismatch) => void) | null = null;

  listen(listener: (mismatch: HashMismatch) => void): void {
    this.#onMismatch = listener;
  }

  /** Records the hash of the state at an entry. */
  set(index: number, hash: number): HashResult {
    this.#last = { index, hash };
    return { op: "hash", index, hash };
  }

  /** Must be called when the state was replaced: there is nothing to compare until the next `set`. */
  forget(): void {
    this.#last = null;
  }

  /** @param hash the leader's hash at the same entry */
  compare(index: number, hash: number): void {
    const own = this.#last;
    if (own?.index === index && own.hash !== hash) this.#onMismatch?.({ index, expected: hash, own: own.hash });
  }
}
