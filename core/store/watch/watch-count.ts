/** Counts the watches of a member. Those of all APIs and all namespaces have one limit, since they take the same memory. */
import { errTooManyWatches } from "../../errors.ts";

export class WatchCount {
  readonly #max: number;
  #open = 0;
  #refused = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /** How many are open, and how many were refused since the start. */
  get usage(): { readonly used: number; readonly refused: number } {
    return { used: this.#open, refused: this.#refused };
  }

  /** Called before a client opens a watch. @throws QuorateError tooManyWatches */
  admit(): void {
    if (this.#open < this.#max) return;
    this.#refused++;
    throw errTooManyWatches();
  }

  opened(): void {
    this.#open++;
  }

  closed(): void {
    this.#open--;
  }
}
