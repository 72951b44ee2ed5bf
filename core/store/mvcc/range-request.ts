/**
 * Executes range requests like etcd (`server/etcdserver/apply.go`, Range), for any store that can count and scan keys.
 *
 * Filters are applied first, then the order, then the limit. `count` ignores all three. One peculiarity of etcd is preserved: if the sort
 * target is not the key and neither an order nor a filter is given, the limit is applied first, in key order, and the result is then sorted
 * in ascending order. The additional key that is read to determine `more` takes part in this.
 */
import { type Bytes, EMPTY, successor } from "../../bytes/bytes.ts";
import { assert, verify } from "../../invariant.ts";
import type { KeyRange, KeyValue, RangeRequest, RangeResult, SortTarget } from "../command.ts";
import type { ReadBudget } from "./read-budget.ts";
import { isInRange } from "./key-range.ts";
import { makeVersion } from "./version.ts";

/** The keys of the requested range and revision. */
export interface RangeSource {
  /** @returns null if the budget does not suffice */
  count(): number | null;
  /** Returns the first `max` existing keys in a new array, as far as the budget suffices. */
  first(max: number, budget: ReadBudget | undefined): KeyValue[];
  scan(reverse: boolean): Iterable<KeyValue>;
  /** Optional fast path: the keys of the response in order, plus one if there are more. */
  readonly found?: (() => KeyValue[]) | undefined;
}

export type Order = (a: KeyValue, b: KeyValue) => number;

/** How the keys of a request are found: visited in byte order, filtered, and then sorted. */
export interface RangePlan {
  /** Visit the keys in descending order. */
  readonly reverse: boolean;
  /** Number of keys to find: one more than the limit, to know whether there are more. */
  readonly wanted: number;
  /** The order in which they are returned; null if they are already in it. */
  readonly order: Order | null;
}

const byText = (a: Bytes, b: Bytes): number => (a < b ? -1 : a > b ? 1 : 0);

const ORDERS: Record<SortTarget, Order> = {
  key: (a, b) => byText(a.key, b.key),
  version: (a, b) => a.version - b.version,
  create: (a, b) => a.createRevision - b.createRevision,
  mod: (a, b) => a.modRevision - b.modRevision,
  value: (a, b) => byText(a.value, b.value),
};

/** Whether a key can be left out because of its revisions. */
export const isFiltered = (request: RangeRequest): boolean =>
  request.minModRevision !== 0 || request.maxModRevision !== 0 || request.minCreateRevision !== 0 || request.maxCreateRevision !== 0;

/** Whether a key passes the filters of a request. */
export const passes = (kv: KeyValue, request: RangeRequest): boolean => passesAt(kv.createRevision, kv.modRevision, request);

/** Like `passes`, given only the key's revisions. */
export function passesAt(createRevision: number, modRevision: number, request: RangeRequest): boolean {
  return (
    (request.maxModRevision === 0 || modRevision <= request.maxModRevision) &&
    (request.minModRevision === 0 || modRevision >= request.minModRevision) &&
    (request.maxCreateRevision === 0 || createRevision <= request.maxCreateRevision) &&
    (request.minCreateRevision === 0 || createRevision >= request.minCreateRevision)
  );
}

export const withoutValue = (kv: KeyValue): KeyValue =>
  kv.value === EMPTY ? kv : makeVersion(kv.key, EMPTY, kv.createRevision, kv.modRevision, kv.version, kv.lease, kv.contentType);

export const limitOf = (request: RangeRequest): number => (request.limit > 0 ? request.limit : Infinity);

export function planOf(request: RangeRequest): RangePlan {
  const wanted = limitOf(request) + 1;
  const descending = request.sortOrder === "descend";
  if (request.sortTarget === "key") return { reverse: descending, wanted, order: null };
  const order = ORDERS[request.sortTarget];
  const limitFirst = request.sortOrder === "none" && !isFiltered(request);
  return { reverse: false, wanted: limitFirst ? wanted : Infinity, order: descending ? (a, b) => order(b, a) : order };
}

/** Executes a request for a single key. */
export function executeSingle(request: RangeRequest, kv: KeyValue | undefined, budget?: ReadBudget): RangeResult {
  if (kv === undefined) return { kvs: [], more: false, count: 0 };
  if (request.countOnly || !passes(kv, request)) return { kvs: [], more: false, count: 1 };
  if (budget?.take(kv.key.length + kv.value.length) === false) return { kvs: [], more: true, count: 1 };
  return { kvs: [request.keysOnly ? withoutValue(kv) : kv], more: false, count: 1 };
}

/** Returns up to `max` keys that pass the filters, in ascending or descending order. */
function filtered(request: RangeRequest, source: RangeSource, { reverse, wanted }: RangePlan, budget: ReadBudget | undefined): KeyValue[] {
  const found: KeyValue[] = [];
  for (const kv of source.scan(reverse)) {
    if (!passes(kv, request)) continue;
    if (budget?.take(kv.key.length + kv.value.length) === false || found.push(kv) >= wanted) break;
  }
  return found;
}

/** Executes a request for a range of keys. */
export function executeRange(request: RangeRequest, source: RangeSource, budget?: ReadBudget): RangeResult {
  if (request.countOnly) return { kvs: [], more: false, count: source.count() ?? 0 };
  const limit = limitOf(request);
  const hasFilter = isFiltered(request);
  const plan = planOf(request);
  const { reverse, wanted, order } = plan;
  const kvs = source.found?.() ?? (hasFilter || reverse ? filtered(request, source, plan, budget) : source.first(wanted, budget));
  if (order !== null && source.found === undefined) kvs.sort(order);
  const isCut = budget?.isSpent === true;
  const more = kvs.length > limit || isCut;
  if (kvs.length > limit) kvs.length = limit;
  // Counting may take a scan. A caller that skips it gets a lower bound.
  const isComplete = !more && !hasFilter;
  const count = isComplete ? kvs.length : request.skipCount === true ? kvs.length + Number(more) : source.count();
  if (count === null) return { kvs, more: true, count: kvs.length };
  verify(() => checkKeys(kvs, request));
  // Cross-check the scan against the independently computed count.
  const isRight = isCut || hasFilter ? count >= kvs.length : more ? count > kvs.length : count === kvs.length;
  assert(isRight, () => `a read has found ${kvs.length} keys${more ? " and more" : ""}, but ${count} are counted`);
  return { kvs: request.keysOnly ? kvs.map(withoutValue) : kvs, more, count };
}

/**
 * The range that remains after one page, which a paginating client requests next.
 * @returns null if its key count cannot be derived from the count of the whole range
 */
export function remainingRange(request: RangeRequest, last: KeyValue | undefined, more: boolean): KeyRange | null {
  const isInOrder = request.sortTarget === "key" && request.sortOrder !== "descend" && !isFiltered(request);
  return more && last !== undefined && isInOrder && request.skipCount !== true ? { key: successor(last.key), end: request.end } : null;
}

/** Checks the result's keys, because paginating clients resume after the last one. */
function checkKeys(kvs: readonly KeyValue[], request: RangeRequest): void {
  const { key: from, sortTarget, sortOrder } = request;
  const strange = kvs.find(({ key }) => !isInRange(key, request));
  assert(strange === undefined, () => `a read of a range from ${JSON.stringify(from)} on returns ${JSON.stringify(strange?.key)}`);
  if (sortTarget !== "key") return;
  const wrong = kvs.find(({ key }, at) => at > 0 && (sortOrder === "descend" ? key >= kvs[at - 1]!.key : key <= kvs[at - 1]!.key));
  assert(wrong === undefined, () => `a read returns ${JSON.stringify(wrong?.key)} out of order`);
}
