/**
 * Executes a range request without reading many keys. Every member executes the ranges of a transaction at once, while nobody else is served.
 * So the keys are only chosen where they are, which is ten times as quick, and the member that answers reads and sorts them in slices.
 */
import type { RangeRequest, RangeResult } from "../command.ts";
import { keptResult } from "../long-result.ts";
import { boundsOf } from "./key-range.ts";
import { lineEnd, wantsLineEnd } from "./line-end.ts";
import { isFiltered, limitOf, passesAt, planOf, withoutValue } from "./range-request.ts";
import type { ReadBudget } from "./read-budget.ts";
import type { StoreParts } from "./store-parts.ts";
import { NOWHERE, type Place } from "./version-block.ts";

/** What a store knows about the revision of a request. */
export interface KeptSource extends Pick<StoreParts, "blocks" | "tree" | "histories"> {
  /** null for the latest state. */
  readonly past: number | null;
  count(): number;
}

/** See `VersionStore.keepRange`. The request must not be one for the count alone. */
export function keptRange(request: RangeRequest, source: KeptSource, atOnce: ReadBudget): RangeResult {
  const { blocks } = source;
  const { keysOnly, sortTarget, sortOrder } = request;
  const isLineEnd = source.past === null && wantsLineEnd(request);
  const order = isLineEnd ? null : planOf(request).order;
  const limit = limitOf(request);
  const places = isLineEnd ? lineEnd(source, request) : placesFor(request, source);
  const more = places.length > limit;
  const count = limit === Infinity && !isFiltered(request) ? places.length : source.count();
  if (more && order === null) places.length = limit;
  let [keyBytes, valueBytes] = [0, 0];
  // The size is of no use if nobody knows yet which of many keys are returned.
  for (const place of places.length > Math.max(limit, atOnce.looksLeft) ? [] : places) {
    keyBytes += blocks.keyBytes(place);
    valueBytes += blocks.valueBytes(place);
  }
  if (places.length === 0 || atOnce.takeAll(places.length, keyBytes + valueBytes)) {
    const kvs = places.map((place) => blocks.read(place));
    if (order !== null) kvs.sort(order).splice(limit);
    return { kvs: keysOnly ? kvs.map(withoutValue) : kvs, more, count };
  }
  // With a size that says little about the work, the list would be taken for a short one, and sorted at once.
  const sortsUnseen = keysOnly && order !== null && sortTarget === "value";
  const bytes = places.length > limit || sortsUnseen ? undefined : keyBytes + (keysOnly ? 0 : valueBytes);
  const sorted = order === null ? {} : { sorting: { sortTarget, sortOrder, limit } };
  return keptResult(blocks.keep(places, { keysOnly, bytes, ...sorted }), more, count);
}

/** The versions that pass the filters, in the order in which they are visited, as many as are wanted. @param budget for the looks */
export function placesFor(
  request: RangeRequest,
  { blocks, tree, histories, past }: Omit<KeptSource, "count">,
  budget?: ReadBudget,
): Place[] {
  const { reverse, wanted } = planOf(request);
  const hasFilter = isFiltered(request);
  const { from, to } = boundsOf(request);
  const places: Place[] = [];
  if (to !== null && to <= from) return places;
  const cursor = reverse ? tree.seekBefore(to) : tree.seek(from);
  for (let newest = cursor.step(past === null); newest !== undefined; newest = cursor.step(past === null)) {
    if ((reverse ? cursor.key < from : to !== null && cursor.key >= to) || budget?.look() === false) break;
    const place = past === null ? newest : histories.at(cursor.key, newest, past);
    if (place === NOWHERE || !blocks.isLive(place)) continue;
    if (hasFilter && !passesAt(blocks.createRevision(place), blocks.modRevision(place), request)) continue;
    if (places.push(place) >= wanted) break;
  }
  return places;
}
