/** Sorts byte strings that are parts of one array, without making a JavaScript string of each. */
import { assert } from "../invariant.ts";
import { compareParts } from "./compare-parts.ts";

/** Number of bytes that are compared at once. */
const KEY_BYTES = 5;
/** Bits of a part's index, which is sorted together with its bytes. */
const NUMBER_BITS = 21;
const NUMBER_MASK = 2 ** NUMBER_BITS - 1;
/** Up to this number of parts, insertion sort is faster. */
const INSERTION_SORT_MAX = 12;
/** Indexes of the 32-bit halves of a 64-bit word in native byte order. */
const [LOW, HIGH] = new Uint8Array(Uint16Array.of(1).buffer)[0] === 1 ? [0, 1] : [1, 0];

interface Parts {
  readonly bytes: DataView;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
}

/**
 * Sorts parts of an array in byte order. Parts with a common prefix are compared only after it, so long prefixes cost little (Bentley and
 * Sedgewick, "Fast Algorithms for Sorting and Searching Strings", 1997). The next bytes of each part are packed into one number, because
 * engines sort numbers several times faster without a comparator.
 * @param order the indexes of the parts, up to 2^21, sorted in place. Equal parts are sorted by index
 * @param starts start offset of each part
 * @param ends end offset of each part
 */
export function sortParts(order: Uint32Array, bytes: Uint8Array, starts: Uint32Array, ends: Uint32Array): void {
  const parts = { bytes: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), starts, ends };
  const words = new BigUint64Array(order.length);
  const halves = new Uint32Array(words.buffer);
  /** Ranges of `order`, each with the length of its parts' common prefix. */
  const ranges = [0, order.length, commonBytes(order, bytes, starts, ends)];
  while (ranges.length > 0) {
    const [depth, to, from] = [ranges.pop()!, ranges.pop()!, ranges.pop()!];
    if (to - from <= INSERTION_SORT_MAX) {
      insertionSort(order.subarray(from, to), depth, parts);
      continue;
    }
    for (let at = from; at < to; at++) setWord(halves, at, order[at]!, depth, parts);
    words.subarray(from, to).sort();
    for (let at = from; at < to; at++) order[at] = halves[2 * at + LOW]! & NUMBER_MASK;
    for (let at = from; at < to;) {
      const high = halves[2 * at + HIGH]!;
      const low = halves[2 * at + LOW]! >>> NUMBER_BITS;
      const first = at++;
      while (at < to && halves[2 * at + HIGH] === high && halves[2 * at + LOW]! >>> NUMBER_BITS === low) at++;
      // Parts without further bytes are equal.
      if (at - first > 1 && (low & 7) === KEY_BYTES) ranges.push(first, at, depth + KEY_BYTES);
    }
  }
}

/** Packs a sort key from the next bytes (40 bits), their count (3) and the part's index (21). */
function setWord(halves: Uint32Array, at: number, part: number, depth: number, { bytes, starts, ends }: Parts): void {
  assert(part <= NUMBER_MASK, () => `part ${part} is sorted`);
  const from = starts[part]! + depth;
  const left = ends[part]! - from;
  let high = 0;
  let last = 0;
  if (left >= KEY_BYTES) {
    high = bytes.getUint32(from);
    last = bytes.getUint8(from + 4);
  } else for (let byte = 0; byte < left; byte++) high |= bytes.getUint8(from + byte) << (24 - 8 * byte);
  halves[2 * at + HIGH] = high;
  halves[2 * at + LOW] = (((last << 3) | Math.min(left, KEY_BYTES)) << NUMBER_BITS) | part;
}

/** Sorts by insertion. */
function insertionSort(order: Uint32Array, depth: number, parts: Parts): void {
  for (let next = 1; next < order.length; next++) {
    const part = order[next]!;
    let at = next;
    for (; at > 0 && isBefore(part, order[at - 1]!, depth, parts); at--) order[at] = order[at - 1]!;
    order[at] = part;
  }
}

function isBefore(one: number, other: number, depth: number, { bytes, starts, ends }: Parts): boolean {
  const order = compareParts(bytes, starts[one]! + depth, ends[one]!, bytes, starts[other]! + depth, ends[other]!);
  return order === 0 ? one < other : order < 0;
}

/** Length of the common prefix of all parts. */
function commonBytes(order: Uint32Array, bytes: Uint8Array, starts: Uint32Array, ends: Uint32Array): number {
  if (order.length === 0) return 0;
  const first = starts[order[0]!]!;
  let common = ends[order[0]!]! - first;
  for (const part of order) {
    const start = starts[part]!;
    common = Math.min(common, ends[part]! - start);
    let at = 0;
    while (at < common && bytes[start + at] === bytes[first + at]) at++;
    common = at;
  }
  return common;
}
