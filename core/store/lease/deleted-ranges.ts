/**
 * Deleted ranges whose keys may still be attached to leases. Visiting 100,000 leases takes many times as long as the deletion and would
 * block all writes, so the deletion is only recorded here. A lease *catches up* before its keys are read or changed, or in the background,
 * so the delay is not observable.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { assert } from "../../invariant.ts";
import type { KeyRange } from "../command.ts";
import { isInRange } from "../mvcc/key-range.ts";
import { type RangeUnion, unionOf } from "../mvcc/range-union.ts";
import type { KeySet } from "./key-set.ts";

/** The keys of one lease. */
export interface Attached {
  keys: null | Bytes | KeySet;
  /** `DeletedRanges.count` when it last caught up. */
  caughtUpTo: number;
}

/** The deletions with which some leases have yet to catch up. */
export class DeletedRanges {
  /** Number of deletions since the start. */
  count = 0;
  /** The most recent deletions. */
  readonly #deletions: (readonly KeyRange[])[] = [];
  /** The union of all deletions since a given count, so that a lease scans its keys only once, however many it has missed. */
  readonly #since = new Map<number, RangeUnion | null>();

  /** Whether all leases are known to have caught up. */
  get isEmpty(): boolean {
    return this.#deletions.length === 0;
  }

  /** Records a deletion. */
  add(ranges: readonly KeyRange[]): void {
    this.#deletions.push(ranges);
    this.count++;
    this.#since.clear();
  }

  /** Detaches the deleted keys from a lease. */
  catchUp(lease: Attached): void {
    const missed = this.#missedBy(lease);
    if (missed !== null) detachWithin(lease, missed);
    lease.caughtUpTo = this.count;
  }

  /** Catches up all leases, yielding after each lease and key. Then discards the deletions recorded before the sweep. */
  *sweep(leases: Iterable<Attached>): Generator<void, void, void> {
    const { length } = this.#deletions;
    for (const lease of leases) {
      const { keys, caughtUpTo } = lease;
      const missed = this.#missedBy(lease);
      if (missed === null || keys === null || typeof keys === "string" || partOf(keys, missed) !== "some") this.catchUp(lease);
      else {
        const { count } = this;
        for (const key of keys) {
          if (isWithin(key, missed)) keys.detach(key);
          yield;
          if (lease.caughtUpTo !== caughtUpTo) break; // the lease caught up meanwhile, and its keys may have been reattached
        }
        if (lease.caughtUpTo === caughtUpTo) [lease.keys, lease.caughtUpTo] = [keys.smallest(), count];
      }
      yield;
    }
    this.#deletions.splice(0, length);
    this.#since.clear();
  }

  #missedBy({ keys, caughtUpTo }: Attached): RangeUnion | null {
    const missed = this.count - caughtUpTo;
    if (missed === 0 || keys === null) return null;
    assert(missed <= this.#deletions.length, () => `a lease has missed ${missed} deletions, of which ${this.#deletions.length} are known`);
    if (!this.#since.has(caughtUpTo)) this.#since.set(caughtUpTo, unionOf(this.#deletions.slice(-missed).flat()));
    return this.#since.get(caughtUpTo)!;
  }
}

/** Detaches a lease's keys within the given ranges, without yielding. */
export function detachWithin(lease: Attached, gone: RangeUnion): void {
  const { keys } = lease;
  if (keys === null) return;
  if (typeof keys === "string") {
    if (isWithin(keys, gone)) lease.keys = null;
    return;
  }
  const part = partOf(keys, gone);
  if (part === "some") for (const key of keys.list()) if (isWithin(key, gone)) keys.detach(key);
  lease.keys = part === "all" ? null : keys.smallest();
}

const isWithin = (key: Bytes, { around, includes }: RangeUnion): boolean => isInRange(key, around) && includes?.(key) !== false;

/** How much of a key set is deleted, judging only by its bounds. */
function partOf({ first, last }: KeySet, { around, includes }: RangeUnion): "none" | "some" | "all" {
  const hasFirst = isInRange(first, around);
  if (hasFirst && includes === undefined && isInRange(last, around)) return "all";
  return last < around.key || (!hasFirst && first > around.key) ? "none" : "some";
}
