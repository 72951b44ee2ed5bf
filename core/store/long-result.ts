/** Detects results with too many or too large keys to handle without yielding. */
import type { DeleteResult, KeyList, KeyValue, RangeResult, Result, TxnResult } from "./command.ts";
import { ReadBudget } from "./mvcc/read-budget.ts";
import type { Steps } from "../flow/steps.ts";

/** Below both limits, encoding a result takes a few milliseconds at most. */
const KEYS_AT_ONCE = 1_000;
const BYTES_AT_ONCE = 2 * 1024 * 1024;

/** Whether these lists of keys are long, taken together. */
export function isLong(lists: Iterable<KeyList>): boolean {
  let [keys, bytes] = [0, 0];
  for (const kvs of lists) {
    keys += kvs.length;
    if (keys > KEYS_AT_ONCE) return true;
    if (kvs.bytes !== undefined) bytes += kvs.bytes;
    else for (const { key, value } of kvs) if ((bytes += key.length + value.length) > BYTES_AT_ONCE) break;
    if (bytes > BYTES_AT_ONCE) return true;
  }
  return false;
}

/** Whether one of these lists is lazy. */
export const hasLazyList = (lists: readonly KeyList[]): boolean => lists.some((list) => !Array.isArray(list));

/** Like `isLong`, but also true if keys would have to be sorted to find out. */
export const mayBeLong = (lists: readonly KeyList[]): boolean =>
  lists.some((list) => !Array.isArray(list) && list.bytes === undefined) || isLong(lists);

/** Like `isLong`, as far as it is known without reading a key. */
export const isKnownToBeLong = (lists: readonly KeyList[]): boolean =>
  lists.reduce((keys, { length }) => keys + length, 0) > KEYS_AT_ONCE ||
  lists.reduce((sum, { bytes = 0 }) => sum + bytes, 0) > BYTES_AT_ONCE;

/** Prepares all lists. See `KeyList.prepare`. */
export function* prepareAll(lists: readonly KeyList[]): Steps {
  for (const list of lists) yield* list.prepare?.() ?? [];
}

const NO_LISTS: readonly KeyList[] = [];

/** All lists of keys in the result of a command. */
export function listsOf(result: Result): readonly KeyList[] {
  if (result.op === "delete") return [result.kept ?? result.prev];
  if (result.op !== "txn") return NO_LISTS;
  let lists: KeyList[] | null = null;
  for (const response of result.responses) {
    if (response.op === "range") (lists ??= []).push(response.kept ?? response.kvs);
    else for (const list of listsOf(response)) (lists ??= []).push(list);
  }
  return lists ?? NO_LISTS;
}

/** The previous keys that puts return. They are not among `listsOf`, which determines the results that sessions store. */
export function replacedBy({ responses }: TxnResult, found: KeyValue[] = []): KeyValue[] {
  for (const one of responses) {
    if (one.op === "txn") replacedBy(one, found);
    else if (one.op === "put" && one.prev !== null) found.push(one.prev);
  }
  return found;
}

/** Budget for the previous keys that the deletions of one command read eagerly. The others are read lazily. */
export const eagerReadBudget = (): ReadBudget => new ReadBudget(BYTES_AT_ONCE, KEYS_AT_ONCE);

/** A delete result whose keys are read lazily. */
export function deletedResult(deleted: number, kept: KeyList): DeleteResult {
  if (Array.isArray(kept)) return { op: "delete", deleted, prev: kept as readonly KeyValue[] };
  let prev: readonly KeyValue[] | null = null;
  return Object.defineProperties({ op: "delete", deleted } as DeleteResult, {
    prev: { enumerable: true, get: () => (prev ??= [...kept]) },
    kept: { value: kept },
  });
}

/** A range result whose keys are read lazily. It includes `op`, because adding that by copying would read them. */
export function lazyRangeResult(kept: KeyList, more: boolean, count: number): RangeResult {
  let kvs: readonly KeyValue[] | null = null;
  // The order of the properties is part of the state: see `formatOutcome`.
  const result = Object.defineProperties({ op: "range" } as const, {
    kvs: { enumerable: true, get: () => (kvs ??= [...kept]) },
    kept: { value: kept },
  });
  return Object.assign(result as unknown as RangeResult, { more, count });
}
