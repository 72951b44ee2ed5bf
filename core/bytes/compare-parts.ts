/** Compares byte ranges in place, without creating JavaScript strings. */

/** Compares [from, to) of one view with [otherFrom, otherTo) of another. @returns negative if the first sorts first, 0 if equal */
export function compareParts(one: DataView, from: number, to: number, other: DataView, otherFrom: number, otherTo: number): number {
  const length = Math.min(to - from, otherTo - otherFrom);
  let at = 0;
  for (const end = length - 3; at < end; at += 4) {
    const word = one.getUint32(from + at);
    const otherWord = other.getUint32(otherFrom + at);
    if (word !== otherWord) return word < otherWord ? -1 : 1;
  }
  for (; at < length; at++) {
    const difference = one.getUint8(from + at) - other.getUint8(otherFrom + at);
    if (difference !== 0) return difference;
  }
  return to - from - (otherTo - otherFrom);
}
