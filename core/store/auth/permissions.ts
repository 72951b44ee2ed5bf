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

/** A set of merged ranges. */
export class RangeSet {
  readonly #intervals: Interval[] = [];

  constructor(permissions: Iterable<Permission>) {
    const sorted = [...permissions]
      .filter(({ key }) => key !== EMPTY) // in etcd, the empty key of a permission comes after all keys
      .map(({ key, end }) => intervalOf(key, end))
      .toSorted((a, b) => (a.from < b.from ? -1 : a.from > b.from ? 1 : 0));
    for (const next of sorted) {
      const last = this.#intervals.at(-1);
      if (last === undefined || (last.to !== null && last.to < next.from)) this.#intervals.push(next);
      else this.#intervals[this.#intervals.length - 1] = { from: last.from, to: later(last.to, next.to) };
    }
    verify(() => {
      const wrong = this.#intervals.find(({ from }, at) => at > 0 && (this.#intervals[at - 1]!.to ?? from) >= from);
      // A requested range is looked for in one of them.
      assert(wrong === undefined, () => `the permissions from ${JSON.stringify(wrong?.from)} on are not merged with those before`);
    });
  }

  /** Whether another set has the same ranges. */
  equals(other: RangeSet): boolean {
    return JSON.stringify(this.#intervals) === JSON.stringify(other.#intervals);
  }

  /** Whether the set contains the whole range. If the range ends before it begins, both ends must be in the set, as in etcd. */
  covers(key: Bytes, end: Bytes): boolean {
    const { from, to } = intervalOf(key, end);
    const one = this.#lastFrom(from);
    if (one === undefined || (to !== null && to < one.from)) return false;
    return one.to === null || (from < one.to && to !== null && to <= one.to);
  }

  /** The last interval that begins at this key or before. No other one can contain it. */
  #lastFrom(key: Bytes): Interval | undefined {
    const after = firstIndex(this.#intervals.length, (at) => this.#intervals[at]!.from <= key);
    return after === 0 ? undefined : this.#intervals[after - 1];
  }
}

function intervalOf(key: Bytes, end: Bytes): Interval {
  if (end === EMPTY) return { from: key, to: (key + "\0") as Bytes };
  return { from: key, to: end === ZERO ? null : end };
}

function later(a: Bytes | null, b: Bytes | null): Bytes | null {
  return a === null || b === null ? null : a > b ? a : b;
}
