/** Sorting in slices: a merge sort that can be interrupted, for lists that take too long to sort at once. */

import type { Bytes } from "../../bytes/bytes.ts";
import { assert, verify } from "../../invariant.ts";
import type { KeySlices } from "./read-budget.ts";

/** Number of elements that are sorted or merged in one slice. Takes about a millisecond. */
const SLICE = 4_096;
/** The corresponding limit in bytes. */
const SLICE_BYTES = 2 * 1024 * 1024;
/** Number of elements copied to the result in one slice. */
const COPIED_AT_ONCE = 50_000;

/** Compares the items at two positions. */
type Order = (a: number, b: number) => number;

/** Like `Array.prototype.toSorted`, but yields between slices. @param bytesEach average number of bytes to compare per item */
export function* sortInSlices<T>(
  items: readonly T[],
  order: (a: T, b: T) => number,
  bytesEach = 0,
): Generator<undefined, readonly T[], void> {
  if (items.length <= sliceFor(bytesEach)) return items.toSorted(order);
  const positions = yield* sortPositions(items.length, (a, b) => order(items[a]!, items[b]!), bytesEach);
  const sorted = items.slice();
  for (let at = 0; at < sorted.length; at++) {
    if (at % COPIED_AT_ONCE === 0) yield undefined;
    sorted[at] = items[positions[at]!]!;
  }
  return sorted;
}

const sliceFor = (bytesEach: number): number => Math.max(2, Math.min(SLICE, Math.floor(SLICE_BYTES / bytesEach)));

/**
 * Sorts the indexes below `length` in slices. Merges alternate between two off-heap arrays: a new array per merge would allocate hundreds
 * of megabytes for a million items and cause long garbage collections.
 */
export function* sortPositions(length: number, order: Order, bytesEach = 0): Generator<undefined, Uint32Array, void> {
  const slice = sliceFor(bytesEach);
  let [from, to] = [new Uint32Array(length), new Uint32Array(length)];
  for (let start = 0; start < length; start += slice) {
    if (start > 0) yield undefined;
    const run: number[] = [];
    for (let at = start; at < Math.min(start + slice, length); at++) run.push(at);
    from.set(run.sort(order), start);
  }
  for (let run = slice; run < length; run *= 2, [from, to] = [to, from]) {
    for (let at = 0; at < length; at += 2 * run) {
      yield* merge(from.subarray(at, at + run), from.subarray(at + run, at + 2 * run), to.subarray(at), order, slice);
    }
  }
  return from;
}

/** Reads and sorts the keys of a revision in slices. @returns the keys in write order, and their positions in byte order */
export function* sortKeysOf(
  record: { readonly length: number; key(at: number): Bytes },
  slices: KeySlices,
): Generator<undefined, { readonly keys: readonly Bytes[]; readonly order: Uint32Array }, void> {
  const keys: Bytes[] = [];
  let bytes = 0;
  while (keys.length < record.length) {
    const key = record.key(keys.length);
    keys.push(key);
    bytes += key.length;
    if (slices.endsWith(key.length)) yield undefined;
  }
  const order = yield* sortPositions(keys.length, (a, b) => (keys[a]! < keys[b]! ? -1 : 1), bytes / Math.max(1, keys.length));
  return { keys, order };
}

/** Of equal elements, those on the left come first, so that the sort is stable. */
function* merge(left: Uint32Array, right: Uint32Array, into: Uint32Array, order: Order, slice: number): Generator<undefined, void, void> {
  let [a, b] = [0, 0];
  while (a < left.length && b < right.length) {
    const at = a + b;
    if (at % slice === 0) yield undefined;
    into[at] = order(right[b]!, left[a]!) < 0 ? right[b++]! : left[a++]!;
  }
  const rest = a < left.length ? left.subarray(a) : right.subarray(b);
  into.set(rest, a + b);
  const all = into.subarray(0, a + b + rest.length);
  assert(all.length === left.length + right.length, () => `${all.length} of ${left.length + right.length} elements were sorted`);
  verify(() => {
    const wrong = all.findIndex((item, at) => at > 0 && order(item, all[at - 1]!) < 0);
    assert(wrong < 0, () => `element ${wrong} of a sorted list belongs before the previous one`);
  });
}
