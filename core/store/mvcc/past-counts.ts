/**
 * Counts the keys of a range at a past revision: the current count, corrected by the creations and deletions in the log, unless a scan is
 * cheaper. The count of the remaining range is cached, because a paginating client requests it next.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { assert, verify } from "../../invariant.ts";
import type { KeyRange } from "../command.ts";
import type { LazyKeys } from "./counted-tree.ts";
import { type KeyBounds, boundsOf, isInRange } from "./key-range.ts";
import { LoggedRevision, refsOf } from "./logged-revision.ts";
import type { StoreParts } from "./store-parts.ts";
import { CountCache } from "./count-cache.ts";
import { ReadBudget, costOfBytes } from "./read-budget.ts";
import { NO_REF, type VersionRef } from "./version-block.ts";

/** Number of keys that are counted in one step. It takes less than a millisecond. */
const STEP_KEYS = 5_000;
/** The log is used if it has at most this many changes per key of the range. */
const CHANGES_PER_KEY = 2;
/** Cost of a logged change, in index keys scanned. Only used for many changes without a budget, which charges both equally. */
const CHANGE_COST = 5;

/** The writes of the open revision. */
export interface PendingRefs {
  readonly refs: readonly VersionRef[];
  /** Whether a key was written twice. */
  readonly hasRewrites: boolean;
}

export class PastCounts {
  readonly #parts: StoreParts;
  readonly #cache = new CountCache();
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
  count(range: KeyRange, past: number, revision: number, pending: PendingRefs, budget?: ReadBudget): number | null {
    const cached = this.#cache.find(range, past);
    if (cached !== undefined) return cached;
    const bounds = boundsOf(range);
    const present = this.#parts.tree.countBetween(bounds.from, bounds.to);
    let count: number;
    if (this.#prefersLog(past, revision, present, budget)) {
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
  *inSteps(range: KeyRange, past: number, revision: number, pending: PendingRefs): Generator<void, number, void> {
    const inOneStep = this.count(range, past, revision, pending, new ReadBudget(0, STEP_KEYS));
    if (inOneStep !== null) return inOneStep;
    yield;
    const { from, to } = boundsOf(range);
    let total = 0;
    for (let next: Bytes | null = from; next !== null;) {
      const { count, rest } = this.#countAt({ from: next, to }, past, new ReadBudget(0, STEP_KEYS));
      total += count;
      next = rest;
      yield;
    }
    this.remember(range, past, total);
    return total;
  }

  remember(range: KeyRange, revision: number, count: number): void {
    this.#cache.add(range, revision, count);
  }

  /** Counts the keys of a range by scanning. @returns the count, and the first key beyond the budget or null */
  #countAt(bounds: KeyBounds, past: number, budget?: ReadBudget): { readonly count: number; readonly rest: Bytes | null } {
    const { tree, histories } = this.#parts;
    let count = 0;
    let rest: Bytes | null = null;
    const visit = (leaf: LazyKeys<VersionRef>, newest: VersionRef): boolean => {
      if (budget?.scan() === false) {
        rest = leaf.keyFor(newest);
        return false;
      }
      if (this.#isLive(histories.versionAt(leaf, newest, past))) count++;
      return true;
    };
    tree.everyRun(bounds, (run, leaf) => run.every((newest) => visit(leaf, newest)), { withUncounted: true });
    return { count, rest };
  }

  /** Whether to correct the current count by the log, instead of scanning the range. @param present the current count */
  #prefersLog(past: number, revision: number, present: number, budget?: ReadBudget): boolean {
    const { log, tree } = this.#parts;
    const revisions = revision - past;
    const isLogged = past >= log.first - 1;
    if (!isLogged || revisions > present) return false;
    const exceedsBudgetEitherWay = budget !== undefined && revisions > budget.scanLeft;
    if (exceedsBudgetEitherWay) return true; // a comparison would only add to the cost
    const changesLikeWholeIndex = budget === undefined ? Math.max(STEP_KEYS, tree.size / CHANGE_COST) : Infinity;
    const changesMax = Math.min(CHANGES_PER_KEY * present, changesLikeWholeIndex);
    // A few revisions can have changed all keys of the store.
    let changes = 0;
    for (let at = past + 1; at <= revision && changes <= changesMax; at++) changes += refsOf(log.entry(at)).length;
    return changes <= changesMax;
  }

  /** The number of keys by which a range has grown since revision `past`. Meaningless if the budget does not suffice. */
  #changeSince(past: number, range: KeyRange, revision: number, pending: PendingRefs, budget?: ReadBudget): number {
    const { blocks, log } = this.#parts;
    // A prefix of this length decides how a key compares with the bounds.
    const prefixBytes = Math.max(range.key.length, range.end.length) + 1;
    let change = 0;
    const add = (refs: readonly VersionRef[], hasRewrites: boolean) => {
      if (budget?.scan(refs.length) === false) return;
      this.visited += refs.length;
      for (const ref of refs) {
        const version = blocks.version(ref);
        if (version > 1) continue;
        const key = blocks.key(ref, prefixBytes);
        if (budget?.scan(costOfBytes(key.length)) === false) return;
        if (!isInRange(key, range)) continue;
        const isLive = version === 1; // a deletion has version 0
        // Unless a key was written twice, version 1 is a creation, and only a live key is deleted.
        const wasLive = hasRewrites ? this.#isLive(blocks.previous(ref)) : !isLive;
        change += Number(isLive) - Number(wasLive);
      }
    };
    for (let at = past + 1; at <= revision && budget?.isTooLong !== true; at++) {
      const entry = log.entry(at);
      add(refsOf(entry), entry instanceof LoggedRevision && entry.hasRewrites);
    }
    add(pending.refs, pending.hasRewrites);
    return change;
  }

  #isLive(ref: VersionRef): boolean {
    return ref !== NO_REF && this.#parts.blocks.isLive(ref);
  }

  /** Verifies the cached counts. O(n). @param compacted counts before this revision are not used @throws InvariantError */
  check(compacted: number): void {
    for (const { key, end, revision, count } of this.#cache.all) {
      const found = revision < compacted ? count : this.#countAt(boundsOf({ key, end }), revision).count;
      assert(found === count, () => `a range had ${found} keys at revision ${revision}, but ${count} are remembered`);
    }
  }
}
