/** Ranges of keys. */
import { type Bytes, EMPTY, ZERO } from "../../../core/bytes/bytes.ts";

/** Keys from one on, before another. An end of one zero byte means all that follow. */
export interface Range {
  readonly key: Bytes;
  readonly end: Bytes;
}

/**
 * Returns the same keys in ranges that have none in common, in order. Several roles of a user can allow the same keys, which would otherwise be
 * shown several times. Each range is a part of one that was given.
 */
export function apart(ranges: readonly Range[]): readonly Range[] {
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
