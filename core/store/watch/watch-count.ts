/** Counts watches. All APIs and namespaces of a member share one limit, because they share the memory. A namespace may also have its own. */
import { QuorateError, errTooManyWatches } from "../../errors.ts";
import type { KeyRange } from "../command.ts";

/** A watch retains its key, so its weight increases by one per this many key bytes. */
const KEY_BYTES = 1024;

/** The weight of a watch against the limit. A single key weighs the same with and without an end, since both forms share a group. */
export const weightOf = ({ key, end }: KeyRange): number => 1 + Math.floor(Math.max(key.length, end.length - 1) / KEY_BYTES);

/** How much memory a member has left. */
export type MemoryLeft = "enough" | "little" | "none";

/** Watches admitted at each memory level. Some are admitted under memory pressure, because locks and queues need watches too. */
const ADMITTED: Readonly<Record<MemoryLeft, number>> = { enough: Infinity, little: 1_000, none: 0 };

export class WatchCount {
  /** See `NamespaceLimits.maxWatches`. */
  ownMax: number | null = null;
  readonly #max: number;
  #shared: WatchCount | undefined;
  #ceiling = Infinity;
  #open = 0;
  #refused = 0;

  /** @param shared for a namespace: the count of the default store, which includes it */
  constructor(max: number, shared?: WatchCount) {
    this.#max = max;
    this.#shared = shared;
  }

  /** Removes the watches of a deleted namespace from the shared count. */
  detach(): void {
    this.#shared?.closed(this.#open);
    this.#shared = undefined;
  }

  /** The number of open watches, and of watches refused since the start. */
  get usage(): { readonly used: number; readonly refused: number } {
    return { used: this.#open, refused: this.#refused };
  }

  /**
   * Under memory pressure, a new watch can only replace a closed one. The limit alone assumes an average size per watch, but an HTTP watch
   * also retains its request, and a recipe's watch its list.
   */
  setMemoryLeft(left: MemoryLeft): void {
    this.#ceiling = Math.max(ADMITTED[left], Math.min(this.#ceiling, this.#open));
  }

  /** Called before a client opens a watch. @throws QuorateError tooManyWatches */
  admit(weight = 1): void {
    if (this.ownMax !== null && this.#open + weight > this.ownMax) {
      (this.#shared ?? this).#refused++;
      throw new QuorateError("resourceExhausted", "tooManyWatches", `etcdserver: too many watches: this namespace allows ${this.ownMax}`);
    }
    if (this.#shared !== undefined) return this.#shared.admit(weight);
    if (this.#open + weight <= Math.min(this.#max, this.#ceiling)) return;
    this.#refused++;
    throw errTooManyWatches();
  }

  opened(weight = 1): void {
    this.#open += weight;
    this.#shared?.opened(weight);
  }

  closed(weight = 1): void {
    this.#open -= weight;
    this.#shared?.closed(weight);
  }
}
