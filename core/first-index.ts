/** Binary search in anything that is sorted. */

/**
 * The first index for which `isBefore` is false; `length` if there is none.
 * @param isBefore must hold up to some index, and for none after it
 */
export function firstIndex(length: number, isBefore: (index: number) => boolean): number {
  let [low, high] = [0, length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
