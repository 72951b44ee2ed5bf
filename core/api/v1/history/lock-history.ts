/** Since when clients hold a lock, which the history of its line tells. */
import type { Bytes } from "../../../bytes/bytes.ts";
import { type Kind, type PlaceKey, linesOf } from "../../../recipes/locks/holders.ts";
import { kindPrefix } from "../../../recipes/names.ts";
import { keysUnder, readOf } from "../../../recipes/requests.ts";
import { type KeyRange, type KeyValue, NO_LEASE } from "../../../store/command.ts";
import type { StoreView } from "../../../store/store-view.ts";

/** Clients whose time is looked for in the history of one line. A lock can have thousands of readers. */
const SEARCHES_MAX = 50;

export class LineHistory {
  readonly #store: StoreView;
  readonly #kind: Kind;
  readonly #line: KeyRange;
  /** The keys of those who held the lock, by revision. */
  readonly #holders = new Map<number, ReadonlySet<Bytes>>();
  #searches = 0;

  /** @param key of any client in the line */
  constructor(store: StoreView, kind: Kind, key: Bytes) {
    this.#store = store;
    this.#kind = kind;
    this.#line = keysUnder(key.slice(0, key.indexOf("/", kindPrefix(kind).length) + 1) as Bytes);
  }

  /**
   * Finds the revision at which a holder got the lock: that of its own key, or the one at which the last client before it left. Whoever holds a
   * lock has held it ever since, so half of the time that is left can be ruled out with each look.
   * @param before when the holder before it in the line got the lock, which was not later; 0: there is none
   */
  gotAt({ key, created }: PlaceKey, before: number): number {
    const earliest = Math.max(created, before);
    if (++this.#searches > SEARCHES_MAX) return earliest;
    let [from, to] = [Math.max(earliest, this.#store.compactedRevision), this.#store.revision];
    // If it was held in the oldest state that is kept, nobody knows more.
    if (this.#holdersAt(from).has(key)) return earliest;
    while (from + 1 < to) {
      const middle = Math.floor((from + to) / 2);
      if (this.#holdersAt(middle).has(key)) to = middle;
      else from = middle;
    }
    return to;
  }

  #holdersAt(revision: number): ReadonlySet<Bytes> {
    let found = this.#holders.get(revision);
    if (found === undefined) {
      // Who holds a lock does not depend on the values, which take long to read.
      const keys = this.#store.range(readOf(this.#line, { revision, keysOnly: true })).kvs.map(placeKey);
      const holding = linesOf(this.#kind, keys).flatMap(({ places }) => places.filter(({ holds }) => holds));
      this.#holders.set(revision, (found = new Set(holding.map(({ stored }) => stored.key))));
    }
    return found;
  }
}

export const placeKey = ({ key, value, createRevision, lease }: KeyValue): PlaceKey => ({
  key,
  value,
  created: createRevision,
  lease: lease === NO_LEASE ? undefined : lease,
});
