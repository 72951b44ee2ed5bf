/** Ranges of keys. */
import { type Bytes, EMPTY, ZERO } from "../../../core/bytes/bytes.ts";

/** The half-open range [key, end). An end of one zero byte means no upper bound. */
export interface Range {
  readonly key: Bytes;
  readonly end: Bytes;
}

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
