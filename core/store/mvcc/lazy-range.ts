/**
 * Executes a range request without decoding many keys. Every member executes a transaction's ranges synchronously, blocking other requests.
 * So versions are only selected in place, which is ten times faster, and the responding member decodes and sorts them in slices.
 */
import type { RangeRequest, RangeResult } from "../command.ts";
import { lazyRangeResult } from "../long-result.ts";
import type { LazyKeys } from "./counted-tree.ts";
import { boundsOf } from "./key-range.ts";
import { waitQueueEnd, wantsWaitQueueEnd } from "./wait-queue-end.ts";
import { RefRuns, type VersionRefs } from "./ref-runs.ts";
import { isFiltered, limitOf, passesAt, planOf, withoutValue } from "./range-request.ts";
import type { ReadBudget } from "./read-budget.ts";
import type { StoreParts } from "./store-parts.ts";
import { NO_REF, type VersionRef } from "./version-block.ts";

/** The store at the revision of a request. */
export interface LazyRangeSource extends Pick<StoreParts, "blocks" | "tree" | "histories"> {
  /** null for the latest state. */
  readonly past: number | null;
  count(): number;
}

/** See `VersionStore.keepRange`. Not for count-only requests. */
export function lazyRange(request: RangeRequest, source: LazyRangeSource, budget: ReadBudget): RangeResult {
  const { blocks } = source;
  const { keysOnly, sortTarget, sortOrder } = request;
  const isQueueEnd = source.past === null && wantsWaitQueueEnd(request);
  const order = isQueueEnd ? null : planOf(request).order;
  const limit = limitOf(request);
  const found = isQueueEnd ? waitQueueEnd(source, request) : refsFor(request, source);
  const more = found.length > limit;
  const count = limit === Infinity && !isFiltered(request) ? found.length : source.count();
  const refs = more && order === null ? found.slice(0, limit) : found;
  const sorted = order === null ? {} : { sorting: { sortTarget, sortOrder, limit } };
  // This many keys are a long list regardless of their size.
  if (!Array.isArray(refs)) return lazyRangeResult(blocks.keep(refs, { keysOnly, ...sorted }), more, count);
  let [keyBytes, valueBytes] = [0, 0];
  // Skip measuring if the sort has yet to select the result from many keys.
  for (const ref of refs.length > Math.max(limit, budget.scanLeft) ? [] : refs) {
    keyBytes += blocks.keyBytes(ref);
    valueBytes += blocks.valueBytes(ref);
  }
  if (refs.length === 0 || budget.takeAll(refs.length, keyBytes + valueBytes)) {
    const kvs = refs.map((ref) => blocks.read(ref));
    if (order !== null) kvs.sort(order).splice(limit);
    return { kvs: keysOnly ? kvs.map(withoutValue) : kvs, more, count };
  }
  // Omit a size that understates the cost. The list would otherwise count as short and be sorted without yielding.
  const sortsUnseen = keysOnly && order !== null && sortTarget === "value";
  const bytes = refs.length > limit || sortsUnseen ? undefined : keyBytes + (keysOnly ? 0 : valueBytes);
  return lazyRangeResult(blocks.keep(refs, { keysOnly, bytes, ...sorted }), more, count);
}

/** The versions that pass the filters, in scan order, up to the number needed. @param budget limits the keys scanned */
export function refsFor(
  request: RangeRequest,
  { blocks, tree, histories, past }: Omit<LazyRangeSource, "count">,
  budget?: ReadBudget,
): VersionRefs {
  const { reverse, wanted } = planOf(request);
  const hasFilter = isFiltered(request);
  const runs = new RefRuns();
  const takesAll = past === null && !hasFilter && budget === undefined;
  const visit = (run: readonly VersionRef[], leaf: LazyKeys<VersionRef>): boolean => {
    const left = wanted - runs.length;
    runs.add(takesAll && run.length <= left ? run : chosen(run, leaf, left));
    return runs.length < wanted && budget?.isTooLong !== true;
  };
  const chosen = (run: readonly VersionRef[], leaf: LazyKeys<VersionRef>, max: number): readonly VersionRef[] => {
    const refs: VersionRef[] = [];
    let same = 0;
    for (let at = 0; at < run.length && refs.length < max && budget?.scan() !== false; at++) {
      const ref = past === null ? run[at]! : histories.versionAt(leaf, run[at]!, past);
      if (ref === NO_REF || !blocks.isLive(ref)) continue;
      if (hasFilter && !passesAt(blocks.createRevision(ref), blocks.modRevision(ref), request)) continue;
      refs.push(ref);
      if (ref === run[at]) same++;
    }
    return same === run.length ? run : refs; // the garbage collector would have to move a copy
  };
  tree.everyRun(boundsOf(request), visit, { reverse, withUncounted: past !== null });
  return runs.joined();
}
