/** Counts the watches of a member. Those of all APIs and all namespaces have one limit, since they take the same memory. */
import { errTooManyWatches } from "../../errors.ts";
import type { KeyRange } from "../command.ts";

/** A watch counts once more for each so many bytes of its key, which it keeps. */
const KEY_BYTES = 1024;

/** As how many watches one of this range counts. The same for a single key with an end and without, since these share their group. */
export const weightOf = ({ key, end }: KeyRange): number => 1 + Math.floor(Math.max(key.length, end.length - 1) / KEY_BYTES);

/** How much memory a member has left. */
export type MemoryLeft = "enough" | "little" | "none";

/** So many may be open in any case. Some with little memory, since locks and queues wait with watches too. */
const ADMITTED: Readonly<Record<MemoryLeft, number>> = { enough: Infinity, little: 1_000, none: 0 };

export class WatchCount {
  readonly #max: number;
  #ceiling = Infinity;
  #open = 0;
  #refused = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /** How many are open, and how many were refused since the start. */
  get usage(): { readonly used: number; readonly refused: number } {
    return { used: this.#open, refused: this.#refused };
  }

  /**
   * While memory is short, a new one is only admitted in the place of another. What the limit assumes of a watch is an average: one over
   * HTTP also keeps its request, and one of a recipe its list.
   */
  setMemoryLeft(left: MemoryLeft): void {
    this.#ceiling = Math.max(ADMITTED[left], Math.min(this.#ceiling, this.#open));
  }

  /** Called before a client opens a watch. @throws QuorateError tooManyWatches */
  admit(weight = 1): void {
    if (this.#open + weight <= Math.min(this.#max, this.#ceiling)) return;
    this.#refused++;
    throw errTooManyWatches();
  }

  opened(weight = 1): void {
    this.#open += weight;
  }

  closed(weight = 1): void {
    this.#open -= weight;
  }
}
