/** Sorts many keys in steps, with little memory: of each key only the field is kept by which it is sorted, and only while it may be wanted. */
import type { Bytes } from "../../bytes/bytes.ts";
import type { KeyValue, RangeRequest, SortTarget, Steps } from "../command.ts";
import { sortPositions } from "./sliced-sort.ts";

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

/** Up to this limit, keys that are not wanted are dropped after each slice. Beyond it, when they are as many as the wanted ones. */
const FEW = 2_000;
/** Memory for a key while it is sorted, and afterwards. */
const SORTED_BYTES = 100;
const LISTED_BYTES = 8;
/** Takes about a millisecond. */
const LISTED_AT_ONCE = 20_000;

/** The keys that may be wanted, in columns: an object for each would be copied by the garbage collector, for which everybody waits. */
class Candidates<T> {
  readonly ranks: Rank[] = [];
  readonly items: T[] = [];
  bytes = 0;

  add(rank: Rank, item: T): void {
    this.ranks.push(rank);
    this.items.push(item);
    this.bytes += SORTED_BYTES + (typeof rank === "string" ? rank.length : 0);
  }

  /** Passes the first ones in an order to `take`. @param sign -1 for a descending order */
  *first(limit: number, sign: number, take: (rank: Rank, item: T) => void): Steps {
    const { ranks, items } = this;
    const order = (a: number, b: number): number => sign * compare(ranks[a]!, ranks[b]!);
    const sorted = yield* sortPositions(items.length, order, this.bytes / Math.max(1, items.length));
    for (let n = 0; n < Math.min(limit, sorted.length); n++) {
      if (n > 0 && n % LISTED_AT_ONCE === 0) yield;
      take(ranks[sorted[n]!]!, items[sorted[n]!]!);
    }
  }
}

const compare = (a: Rank, b: Rank): number => (a < b ? -1 : a > b ? 1 : 0);

/**
 * Finds the first keys in an order. Equal ones keep theirs.
 * @param onBar is told the rank that further keys have to beat. Those that do not may be left out
 */
export function* firstInOrder<T>(
  slices: Iterable<readonly Ranked<T>[]>,
  { sortOrder, limit }: Omit<Sorting, "sortTarget">,
  onBar?: (rank: Rank) => void,
): Steps<T[]> {
  const sign = sortOrder === "descend" ? -1 : 1;
  const keptMax = limit <= FEW ? limit : 2 * limit;
  let candidates = new Candidates<T>();
  let bar: Rank | undefined;
  for (const slice of slices) {
    const before = candidates.bytes;
    for (const { rank, item } of slice) if (bar === undefined || sign * compare(rank, bar) < 0) candidates.add(rank, item);
    if (candidates.items.length > keptMax) {
      const best = new Candidates<T>();
      yield* candidates.first(limit, sign, (rank, item) => best.add(rank, item));
      candidates = best;
      bar = best.ranks.at(-1)!;
      onBar?.(bar);
    }
    yield candidates.bytes - before;
  }
  const items: T[] = [];
  yield* candidates.first(limit, sign, (_, item) => items.push(item));
  yield items.length * LISTED_BYTES - candidates.bytes;
  return items;
}
