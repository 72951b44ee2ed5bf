/**
 * Executes a range request without decoding many keys. Every member executes a transaction's ranges synchronously, blocking other requests.
 * So versions are only selected in place, which is ten times faster, and the responding member decodes and sorts them in slices.
 */
import type { RangeRequest, RangeResult } from "../command.ts";
import { keptResult } from "../long-result.ts";
import type { LazyKeys } from "./counted-tree.ts";
import { boundsOf } from "./key-range.ts";
import { lineEnd, wantsLineEnd } from "./wait-queue-end.ts";
import { PlaceRuns, type Places } from "./place-runs.ts";
import { isFiltered, limitOf, passesAt, planOf, withoutValue } from "./range-request.ts";
import type { ReadBudget } from "./read-budget.ts";
import type { StoreParts } from "./store-parts.ts";
import { NOWHERE, type Place } from "./version-block.ts";

/** The store at the revision of a request. */
export interface KeptSource extends Pick<StoreParts, "blocks" | "tree" | "histories"> {
  /** null for the latest state. */
  readonly past: number | null;
  count(): number;
}

/** See `VersionStore.keepRange`. Not for count-only requests. */
export function keptRange(request: RangeRequest, source: KeptSource, atOnce: ReadBudget): RangeResult {
  const { blocks } = source;
  const { keysOnly, sortTarget, sortOrder } = request;
  const isLineEnd = source.past === null && wantsLineEnd(request);
  const order = isLineEnd ? null : planOf(request).order;
  const limit = limitOf(request);
  const found = isLineEnd ? lineEnd(source, request) : placesFor(request, source);
  const more = found.length > limit;
  const count = limit === Infinity && !isFiltered(request) ? found.length : source.count();
  const places = more && order === null ? found.slice(0, limit) : found;
  const sorted = order === null ? {} : { sorting: { sortTarget, sortOrder, limit } };
  // This many keys are a long list regardless of their size.
  if (!Array.isArray(places)) return keptResult(blocks.keep(places, { keysOnly, ...sorted }), more, count);
  let [keyBytes, valueBytes] = [0, 0];
  // Skip measuring if the sort has yet to select the result from many keys.
  for (const place of places.length > Math.max(limit, atOnce.looksLeft) ? [] : places) {
    keyBytes += blocks.keyBytes(place);
    valueBytes += blocks.valueBytes(place);
  }
  if (places.length === 0 || atOnce.takeAll(places.length, keyBytes + valueBytes)) {
    const kvs = places.map((place) => blocks.read(place));
    if (order !== null) kvs.sort(order).splice(limit);
    return { kvs: keysOnly ? kvs.map(withoutValue) : kvs, more, count };
  }
  // Omit a size that understates the cost. The list would otherwise count as short and be sorted without yielding.
  const sortsUnseen = keysOnly && order !== null && sortTarget === "value";
  const bytes = places.length > limit || sortsUnseen ? undefined : keyBytes + (keysOnly ? 0 : valueBytes);
  return keptResult(blocks.keep(places, { keysOnly, bytes, ...sorted }), more, count);
}

/** The versions that pass the filters, in scan order, up to the number needed. @param budget limits the keys scanned */
export function placesFor(
  request: RangeRequest,
  { blocks, tree, histories, past }: Omit<KeptSource, "count">,
  budget?: ReadBudget,
): Places {
  const { reverse, wanted } = planOf(request);
  const hasFilter = isFiltered(request);
  const runs = new PlaceRuns();
  const takesAll = past === null && !hasFilter && budget === undefined;
  const visit = (run: readonly Place[], leaf: LazyKeys<Place>): boolean => {
    const left = wanted - runs.length;
    runs.add(takesAll && run.length <= left ? run : chosen(run, leaf, left));
    return runs.length < wanted && budget?.isTooLong !== true;
  };
  const chosen = (run: readonly Place[], leaf: LazyKeys<Place>, max: number): readonly Place[] => {
    const places: Place[] = [];
    let same = 0;
    for (let at = 0; at < run.length && places.length < max && budget?.look() !== false; at++) {
      const place = past === null ? run[at]! : histories.atOf(leaf, run[at]!, past);
      if (place === NOWHERE || !blocks.isLive(place)) continue;
      if (hasFilter && !passesAt(blocks.createRevision(place), blocks.modRevision(place), request)) continue;
      places.push(place);
      if (place === run[at]) same++;
    }
    return same === run.length ? run : places; // the garbage collector would have to move a copy
  };
  tree.everyRun(boundsOf(request), visit, { reverse, withUncounted: past !== null });
  return runs.joined();
}
