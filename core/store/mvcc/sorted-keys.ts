/** Sorts many keys in steps with little memory: only the sort field is retained, and only for keys that may be in the result. */
import type { Bytes } from "../../bytes/bytes.ts";
import type { KeyValue, RangeRequest, SortTarget } from "../command.ts";
import { sortPositions } from "./sliced-sort.ts";
import type { Steps } from "../../flow/steps.ts";

/** The sort order and limit of a request. */
export interface Sorting extends Pick<RangeRequest, "sortTarget" | "sortOrder"> {
  /** Maximum number of keys to return, or Infinity. */
  readonly limit: number;
}

/** The field of a key by which it is sorted. */
export type Rank = number | Bytes;

/** A key's sort field, and the item that represents the key in the result. */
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

/** Up to this limit, surplus candidates are dropped after each slice. Above it, only when the candidates exceed twice the limit. */
const FEW = 2_000;
/** Memory for a key while it is sorted, and afterwards. */
const SORTED_BYTES = 100;
const LISTED_BYTES = 8;
/** Takes about a millisecond. */
const LISTED_AT_ONCE = 20_000;

/** Candidates for the result, in parallel arrays: an object per key would cause long garbage collections. */
class Candidates<T> {
  readonly ranks: Rank[] = [];
  readonly items: T[] = [];
  bytes = 0;

  add(rank: Rank, item: T): void {
    this.ranks.push(rank);
    this.items.push(item);
    this.bytes += SORTED_BYTES + (typeof rank === "string" ? rank.length : 0);
  }

  /** Passes the first `limit` candidates to `take`, in sort order. @param sign -1 for descending order */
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
 * Returns the first `limit` keys of a stable sort.
 * @param onCutoff receives the rank that further keys must precede. The caller may omit keys that do not
 */
export function* firstInOrder<T>(
  slices: Iterable<readonly Ranked<T>[]>,
  { sortOrder, limit }: Omit<Sorting, "sortTarget">,
  onCutoff?: (rank: Rank) => void,
): Steps<T[]> {
  const sign = sortOrder === "descend" ? -1 : 1;
  const candidatesMax = limit <= FEW ? limit : 2 * limit;
  let candidates = new Candidates<T>();
  let cutoff: Rank | undefined;
  for (const slice of slices) {
    const before = candidates.bytes;
    for (const { rank, item } of slice) if (cutoff === undefined || sign * compare(rank, cutoff) < 0) candidates.add(rank, item);
    if (candidates.items.length > candidatesMax) {
      const best = new Candidates<T>();
      yield* candidates.first(limit, sign, (rank, item) => best.add(rank, item));
      candidates = best;
      cutoff = best.ranks.at(-1)!;
      onCutoff?.(cutoff);
    }
    yield candidates.bytes - before;
  }
  const items: T[] = [];
  yield* candidates.first(limit, sign, (_, item) => items.push(item));
  yield items.length * LISTED_BYTES - candidates.bytes;
  return items;
}
