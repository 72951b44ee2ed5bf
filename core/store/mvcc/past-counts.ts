/**
 * Counts the keys of a range at a past revision: the current count, corrected by the creations and deletions in the log, unless a scan is
 * cheaper. The count of the remaining range is cached, because a paginating client requests it next.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { assert, verify } from "../../invariant.ts";
import type { KeyRange } from "../command.ts";
import type { LazyKeys } from "./counted-tree.ts";
import { type KeyBounds, boundsOf, isInRange } from "./key-range.ts";
import { LoggedRevision, placesOf } from "./logged-revision.ts";
import type { StoreParts } from "./store-parts.ts";
import { KnownCounts } from "./known-counts.ts";
import { ReadBudget, looksFor } from "./read-budget.ts";
import { NOWHERE, type Place } from "./version-block.ts";

/** Number of keys that are counted in one step. It takes less than a millisecond. */
const STEP_LOOKS = 5_000;
/** The log is used if it has at most this many changes per key of the range. */
const CHANGES_PER_KEY = 2;
/** Cost of a logged change, in index keys scanned. Only used for many changes without a budget, which charges both equally. */
const CHANGE_LOOKS = 5;

/** The writes of the open revision. */
export interface PendingPlaces {
  readonly places: readonly Place[];
  /** Whether a key was written twice. */
  readonly twice: boolean;
}

export class PastCounts {
  readonly #parts: StoreParts;
  readonly #known = new KnownCounts();
  /** Number of entries of the log examined since the start, for tests of efficiency. */
  visited = 0;

  constructor(parts: StoreParts) {
    this.#parts = parts;
  }

  /**
   * Counts the keys of a range at revision `past`.
   * @param revision the latest one
   * @returns null if the budget does not suffice
   */
  count(range: KeyRange, past: number, revision: number, pending: PendingPlaces, budget?: ReadBudget): number | null {
    const known = this.#known.find(range, past);
    if (known !== undefined) return known;
    const bounds = boundsOf(range);
    const present = this.#parts.tree.countBetween(bounds.from, bounds.to);
    let count: number;
    if (revision - past <= present && past >= this.#parts.log.first - 1 && this.#hasFewChanges(past, revision, present, budget)) {
      count = present - this.#changeSince(past, range, revision, pending, budget);
    } else {
      count = this.#countAt(bounds, past, budget).count;
    }
    if (budget?.isTooLong === true) return null;
    verify(() => assert(count >= 0, () => `a range had ${count} keys at revision ${past}`));
    this.remember(range, past, count);
    return count;
  }

  /** Like `count`, in steps. The store may change between steps, as long as the revision is retained. */
  *inSteps(range: KeyRange, past: number, revision: number, pending: PendingPlaces): Generator<void, number, void> {
    const soon = this.count(range, past, revision, pending, new ReadBudget(0, STEP_LOOKS));
    if (soon !== null) return soon;
    yield;
    const { from, to } = boundsOf(range);
    let total = 0;
    for (let next: Bytes | null = from; next !== null;) {
      const { count, rest } = this.#countAt({ from: next, to }, past, new ReadBudget(0, STEP_LOOKS));
      total += count;
      next = rest;
      yield;
    }
    this.remember(range, past, total);
    return total;
  }

  remember(range: KeyRange, revision: number, count: number): void {
    this.#known.add(range, revision, count);
  }

  /** Counts the keys of a range by scanning. @returns the count, and the first key beyond the budget or null */
  #countAt(bounds: KeyBounds, past: number, budget?: ReadBudget): { readonly count: number; readonly rest: Bytes | null } {
    const { blocks, tree, histories } = this.#parts;
    let count = 0;
    let rest: Bytes | null = null;
    const visit = (leaf: LazyKeys<Place>, newest: Place): boolean => {
      if (budget?.look() === false) {
        rest = leaf.keyFor(newest);
        return false;
      }
      const place = histories.atOf(leaf, newest, past);
      if (place !== NOWHERE && blocks.isLive(place)) count++;
      return true;
    };
    tree.everyRun(bounds, (run, leaf) => run.every((newest) => visit(leaf, newest)), { withUncounted: true });
    return { count, rest };
  }

  /** Whether the log is the quicker way. A few revisions can have changed all keys of the store. */
  #hasFewChanges(past: number, revision: number, present: number, budget?: ReadBudget): boolean {
    const asWholeIndex = budget === undefined ? Math.max(STEP_LOOKS, this.#parts.tree.size / CHANGE_LOOKS) : Infinity;
    const most = Math.min(CHANGES_PER_KEY * present, asWholeIndex);
    if (budget !== undefined && revision - past > budget.looksLeft) return true; // both methods exceed the budget
    let changes = 0;
    for (let at = past + 1; at <= revision && changes <= most; at++) changes += placesOf(this.#parts.log.entry(at)).length;
    return changes <= most;
  }

  /** The number of keys by which a range has grown since revision `past`. Meaningless if the budget does not suffice. */
  #changeSince(past: number, range: KeyRange, revision: number, pending: PendingPlaces, budget?: ReadBudget): number {
    const { blocks, log } = this.#parts;
    // A prefix of this length decides how a key compares with the bounds.
    const decisive = Math.max(range.key.length, range.end.length) + 1;
    let change = 0;
    const add = (places: readonly Place[], twice: boolean) => {
      if (budget?.look(places.length) === false) return;
      this.visited += places.length;
      for (const place of places) {
        const version = blocks.version(place);
        if (version > 1) continue;
        const key = blocks.key(place, decisive);
        if (budget?.look(looksFor(key.length)) === false) return;
        if (!isInRange(key, range)) continue;
        const previous = twice ? blocks.previous(place) : NOWHERE;
        if (!twice) change += version === 1 ? 1 : -1;
        else change += (version > 0 ? 1 : 0) - (previous !== NOWHERE && blocks.isLive(previous) ? 1 : 0);
      }
    };
    for (let at = past + 1; at <= revision && budget?.isTooLong !== true; at++) {
      const entry = log.entry(at);
      add(placesOf(entry), entry instanceof LoggedRevision && entry.twice);
    }
    add(pending.places, pending.twice);
    return change;
  }

  /** Verifies the cached counts. O(n). @param compacted counts before this revision are not used @throws InvariantError */
  check(compacted: number): void {
    for (const { key, end, revision, count } of this.#known.all) {
      const found = revision < compacted ? count : this.#countAt(boundsOf({ key, end }), revision).count;
      assert(found === count, () => `a range had ${found} keys at revision ${revision}, but ${count} are remembered`);
    }
  }
}
