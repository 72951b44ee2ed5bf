/** Sorts many keys in steps, with little memory: of each key only the field is kept by which it is sorted, and only while it may be wanted. */
import type { Bytes } from "../../bytes/bytes.ts";
import type { KeyValue, RangeRequest, SortTarget, Steps } from "../command.ts";
import { sortInSlices } from "./sliced-sort.ts";

/** What is to be sorted, and how. */
export interface Sorting extends Pick<RangeRequest, "sortTarget" | "sortOrder"> {
  /** Number of keys that are wanted, or Infinity. */
  readonly limit: number;
}

/** The field of a key by which it is sorted. */
export type Rank = number | Bytes;

/** A key, with what stands for it in the result. */
export interface Ranked<T> {
  readonly rank: Rank;
  readonly item: T;
}

export const RANKS: Record<SortTarget, (kv: KeyValue) => Rank> = {
  key: (kv) => kv.key,
  version: (kv) => kv.version,
  create: (kv) => kv.createRevision,
  mod: (kv) => kv.modRevision,
  value: (kv) => kv.value,
};

const ascending = ({ rank: a }: Ranked<unknown>, { rank: b }: Ranked<unknown>): number => (a < b ? -1 : a > b ? 1 : 0);
const descending = (a: Ranked<unknown>, b: Ranked<unknown>): number => ascending(b, a);

/** Up to this limit, keys that are not wanted are dropped after each slice. */
const FEW = 2_000;
/** Memory for a key while it is sorted, and afterwards. */
const SORTED_BYTES = 100;
const LISTED_BYTES = 8;
/** Takes about a millisecond. */
const LISTED_AT_ONCE = 20_000;

const bytesOf = ({ rank }: Ranked<unknown>): number => SORTED_BYTES + (typeof rank === "string" ? rank.length : 0);

/**
 * Finds the first keys in an order. Equal ones keep theirs.
 * @param onBar is told the rank that further keys have to beat. Those that do not may be left out
 */
export function* firstInOrder<T>(
  slices: Iterable<readonly Ranked<T>[]>,
  { sortOrder, limit }: Omit<Sorting, "sortTarget">,
  onBar?: (rank: Rank) => void,
): Steps<T[]> {
  const order = sortOrder === "descend" ? descending : ascending;
  const ranked: Ranked<T>[] = [];
  let bytes = 0;
  for (const slice of slices) {
    const before = bytes;
    const worst = limit <= FEW ? ranked[limit - 1] : undefined;
    for (const one of slice) {
      if (worst !== undefined && order(one, worst) >= 0) continue;
      ranked.push(one);
      bytes += bytesOf(one);
    }
    if (limit <= FEW) for (const dropped of ranked.sort(order).splice(limit)) bytes -= bytesOf(dropped);
    if (limit <= FEW && ranked.length === limit) onBar?.(ranked.at(-1)!.rank);
    yield bytes - before;
  }
  const items: T[] = [];
  for (const { item } of yield* sortInSlices(ranked, order, bytes / Math.max(1, ranked.length))) {
    if (items.push(item) === limit) break;
    if (items.length % LISTED_AT_ONCE === 0) yield;
  }
  yield items.length * LISTED_BYTES - bytes;
  return items;
}
