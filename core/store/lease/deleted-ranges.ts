/**
 * Ranges whose keys were deleted, but may still be listed by their leases. Visiting 100,000 leases takes many times as long as the deletion
 * itself, and every write would wait for it. So a deletion is only noted here. A lease *catches up* before its keys are read or changed, or in
 * the background, and nobody can tell the difference.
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
  /** The last ones of them. */
  readonly #deletions: (readonly KeyRange[])[] = [];
  /** All that was deleted since a count, so that a lease looks at its keys once, however many deletions it has missed. */
  readonly #since = new Map<number, RangeUnion | null>();

  /** Whether all leases are known to have caught up. */
  get isEmpty(): boolean {
    return this.#deletions.length === 0;
  }

  /** Notes a deletion. */
  add(ranges: readonly KeyRange[]): void {
    this.#deletions.push(ranges);
    this.count++;
    this.#since.clear();
  }

  /** Takes the deleted keys from a lease. */
  catchUp(lease: Attached): void {
    const missed = this.#missedBy(lease);
    if (missed !== null) detachWithin(lease, missed);
    lease.caughtUpTo = this.count;
  }

  /** Lets all leases catch up, and yields after each lease and key. The deletions before its first step are then forgotten. */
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
          if (lease.caughtUpTo !== caughtUpTo) break; // it has caught up by itself, and may have the same keys again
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

/** Takes keys from a lease at once. */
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

/** Which keys of a set are gone, as far as its bounds tell. */
function partOf({ first, last }: KeySet, { around, includes }: RangeUnion): "none" | "some" | "all" {
  const hasFirst = isInRange(first, around);
  if (hasFirst && includes === undefined && isInRange(last, around)) return "all";
  return last < around.key || (!hasFirst && first > around.key) ? "none" : "some";
}
