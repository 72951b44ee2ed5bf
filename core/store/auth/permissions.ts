/**
 * Permissions to read and write ranges of keys. Adjacent ranges are merged: permissions for [a, b) and [b, c) together allow access to [a,
 * c), as in etcd (auth/range_perm_cache.go).
 */
import { type Bytes, EMPTY, ZERO } from "../../bytes/bytes.ts";
import { firstIndex } from "../../first-index.ts";
import { assert, verify } from "../../invariant.ts";

/** What a permission allows. */
export type PermissionType = "read" | "write" | "readwrite";

/** A permission of a role for a range of keys. `end` is encoded as in `KeyRange`. */
export interface Permission {
  readonly type: PermissionType;
  readonly key: Bytes;
  readonly end: Bytes;
}

/** The range [from, to). `to` is null if it has no end. */
interface Interval {
  readonly from: Bytes;
  readonly to: Bytes | null;
}

/** A range whose `end` is encoded as in a permission. */
type Granted = Pick<Permission, "key" | "end">;

/** The order of permissions. */
export const byKey = (a: Granted, b: Granted): number => (a.key < b.key ? -1 : a.key === b.key ? 0 : 1);

/** A set of merged ranges. */
export class RangeSet {
  /** Reuses the permission objects that need no merging, to save time and memory. */
  readonly #ranges: Granted[] = [];

  constructor(permissions: readonly Permission[]) {
    const isSorted = permissions.every(({ key }, at) => at === 0 || permissions[at - 1]!.key <= key);
    for (const next of isSorted ? permissions : permissions.toSorted(byKey)) {
      if (next.key === EMPTY) continue; // in etcd, the empty key of a permission comes after all keys
      const last = this.#ranges.at(-1);
      if (last === undefined || !reaches(last, next.key)) this.#ranges.push(next);
      else this.#ranges[this.#ranges.length - 1] = { key: last.key, end: later(intervalOf(last).to, intervalOf(next).to) ?? ZERO };
    }
    verify(() => {
      const intervals = this.#ranges.map(intervalOf);
      const wrong = intervals.find(({ from }, at) => at > 0 && (intervals[at - 1]!.to ?? from) >= from);
      // `covers` expects a requested range to lie within a single interval.
      assert(wrong === undefined, () => `the permissions from ${JSON.stringify(wrong?.from)} on are not merged with those before`);
    });
  }

  /** Sorted, and without overlaps. */
  get ranges(): readonly Granted[] {
    return this.#ranges;
  }

  /** Whether another set has the same ranges. */
  equals(other: RangeSet): boolean {
    return JSON.stringify(this.#ranges.map(intervalOf)) === JSON.stringify(other.#ranges.map(intervalOf));
  }

  /** Whether the set contains the whole range. If the range ends before it begins, both ends must be in the set, as in etcd. */
  covers(key: Bytes, end: Bytes): boolean {
    const { from, to } = intervalOf({ key, end });
    const one = this.#lastFrom(from);
    if (one === undefined || (to !== null && to < one.from)) return false;
    return one.to === null || (from < one.to && to !== null && to <= one.to);
  }

  /** The last interval that begins at this key or before. No other one can contain it. */
  #lastFrom(key: Bytes): Interval | undefined {
    const after = firstIndex(this.#ranges.length, (at) => this.#ranges[at]!.key <= key);
    return after === 0 ? undefined : intervalOf(this.#ranges[after - 1]!);
  }
}

/** Whether a range ends at this key or later. The key must not come before the range. */
function reaches({ key, end }: Granted, next: Bytes): boolean {
  if (end !== EMPTY) return end === ZERO || end >= next;
  return next === key || (next.length === key.length + 1 && next.endsWith(ZERO) && next.startsWith(key));
}

function intervalOf({ key, end }: Granted): Interval {
  if (end === EMPTY) return { from: key, to: (key + "\0") as Bytes };
  return { from: key, to: end === ZERO ? null : end };
}

function later(a: Bytes | null, b: Bytes | null): Bytes | null {
  return a === null || b === null ? null : a > b ? a : b;
}
