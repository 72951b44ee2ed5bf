/** Several ranges as one, with a test for the keys in its gaps. `RangeSet` is not used: it has etcd's odd rules for permissions. */
import { type Bytes, ZERO } from "../../bytes/bytes.ts";
import { firstIndex } from "../../first-index.ts";
import type { KeyRange } from "../command.ts";
import { type KeyBounds, boundsOf } from "./key-range.ts";

/** The union of several ranges. */
export interface RangeUnion {
  /** The smallest enclosing range. */
  readonly around: KeyRange;
  /** Whether a key of `around` is in the union; undefined if all are. */
  readonly includes: ((key: Bytes) => boolean) | undefined;
}

/** @returns null if no key can be in any of the ranges */
export function unionOf(ranges: readonly KeyRange[]): RangeUnion | null {
  const sorted = ranges
    .map(boundsOf)
    .filter(({ from, to }) => to === null || from < to)
    .sort((a, b) => (a.from < b.from ? -1 : Number(a.from > b.from)));
  const parts: KeyBounds[] = [];
  for (const next of sorted) {
    const last = parts.at(-1);
    if (last === undefined || (last.to !== null && last.to < next.from)) parts.push(next);
    else if (last.to !== null && (next.to === null || next.to > last.to)) parts[parts.length - 1] = { from: last.from, to: next.to };
  }
  if (parts.length === 0) return null;
  const includes = (key: Bytes): boolean => {
    const { to } = parts[firstIndex(parts.length, (at) => parts[at]!.from <= key) - 1]!;
    return to === null || key < to;
  };
  return { around: { key: parts[0]!.from, end: parts.at(-1)!.to ?? ZERO }, includes: parts.length > 1 ? includes : undefined };
}
