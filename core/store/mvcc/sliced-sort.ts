/** Sorting in slices: a merge sort that can be interrupted, for lists that take too long to sort at once. */

import type { Bytes } from "../../bytes/bytes.ts";
import { assert, verify } from "../../invariant.ts";
import type { KeySlices } from "./read-budget.ts";

/** Number of elements that are sorted or merged in one slice. Takes about a millisecond. */
const SLICE = 4_096;
/** The same for their size. */
const SLICE_BYTES = 2 * 1024 * 1024;

/** Sorts like `Array.prototype.toSorted`, and yields between slices. @param bytesEach how much may have to be compared of an item, on average */
export function* sortInSlices<T>(
  items: readonly T[],
  order: (a: T, b: T) => number,
  bytesEach = 0,
): Generator<undefined, readonly T[], void> {
  const slice = Math.max(2, Math.min(SLICE, Math.floor(SLICE_BYTES / bytesEach)));
  let runs: (readonly T[])[] = [];
  for (let at = 0; at < items.length; at += slice) {
    if (at > 0) yield undefined;
    runs.push(items.slice(at, at + slice).sort(order));
  }
  while (runs.length > 1) {
    const merged: (readonly T[])[] = [];
    for (let at = 0; at < runs.length; at += 2) {
      const [left, right] = [runs[at]!, runs[at + 1]];
      merged.push(right === undefined ? left : yield* merge(left, right, order, slice));
    }
    runs = merged;
  }
  return runs[0] ?? [];
}

/** Reads the keys of a revision and sorts them, both in slices. @returns them as they were written, and their positions in byte order */
export function* sortKeysOf(
  record: { readonly length: number; key(at: number): Bytes },
  slices: KeySlices,
): Generator<undefined, { readonly keys: readonly Bytes[]; readonly order: readonly number[] }, void> {
  const keys: Bytes[] = [];
  let bytes = 0;
  while (keys.length < record.length) {
    const key = record.key(keys.length);
    keys.push(key);
    bytes += key.length;
    if (slices.endsWith(key.length)) yield undefined;
  }
  const order = yield* sortInSlices([...keys.keys()], (a, b) => (keys[a]! < keys[b]! ? -1 : 1), bytes / Math.max(1, keys.length));
  return { keys, order };
}

/** Of equal elements, those on the left come first, so that the sort is stable. */
function* merge<T>(
  left: readonly T[],
  right: readonly T[],
  order: (a: T, b: T) => number,
  slice: number,
): Generator<undefined, readonly T[], void> {
  const merged: T[] = [];
  let [a, b] = [0, 0];
  while (a < left.length && b < right.length) {
    merged.push(order(right[b]!, left[a]!) < 0 ? right[b++]! : left[a++]!);
    if (merged.length % slice === 0) yield undefined;
  }
  const all = merged.concat(left.slice(a), right.slice(b));
  assert(all.length === left.length + right.length, () => `${all.length} of ${left.length + right.length} elements were sorted`);
  verify(() => {
    const wrong = all.findIndex((item, at) => at > 0 && order(item, all[at - 1]!) < 0);
    assert(wrong < 0, () => `element ${wrong} of a sorted list belongs before the previous one`);
  });
  return all;
}
