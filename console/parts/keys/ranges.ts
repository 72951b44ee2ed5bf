/** Ranges of keys. */
import { type Bytes, EMPTY, ZERO, prefixEnd, successor } from "../../../core/bytes/bytes.ts";
import { base64Of } from "../../key-value.ts";

/** The half-open range [key, end). An end of one zero byte means no upper bound. */
export interface Range {
  readonly key: Bytes;
  readonly end: Bytes;
}

/** All keys with a prefix. An empty prefix means all keys. */
export const under = (prefix: Bytes): Range => ({ key: prefix || ZERO, end: prefixEnd(prefix) });

/** Whether ranges are all keys with a prefix. */
export function areAllUnder([first]: readonly Range[], prefix: Bytes): boolean {
  const { key, end } = under(prefix);
  return first?.key === key && first.end === end;
}

/** The parts of ranges from a key on. */
export const rangesFrom = (ranges: readonly Range[], from: Bytes): Range[] =>
  ranges.filter(({ end }) => end === ZERO || from < end).map(({ key, end }) => ({ key: key > from ? key : from, end }));

/** The parts of ranges after a key. */
export const rangesAfter = (ranges: readonly Range[], key: Bytes): Range[] => rangesFrom(ranges, successor(key));

/** A range in a request to the v3 gateway. */
export const rangeMessage = ({ key, end }: Range) => ({ key: base64Of(key), range_end: base64Of(end) });

/**
 * Converts ranges to sorted, disjoint ones, each within an input range. A user's roles can overlap, which would otherwise show keys twice.
 */
export function disjoint(ranges: readonly Range[]): readonly Range[] {
  const found: Range[] = [];
  let before = EMPTY;
  for (const { key, end } of ranges.toSorted((a, b) => (a.key < b.key ? -1 : Number(a.key > b.key)))) {
    const from = key > before ? key : before;
    if (end !== ZERO && from >= end) continue;
    found.push({ key: from, end });
    if (end === ZERO) break;
    before = end;
  }
  return found;
}
