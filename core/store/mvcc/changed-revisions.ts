/** Finds the revisions in which a few keys have changed by following their versions, instead of going through the whole history. */
import type { KeyRange } from "../command.ts";
import { boundsOf } from "./key-range.ts";
import type { ReadBudget } from "./read-budget.ts";
import type { StoreParts } from "./store-parts.ts";
import { NO_REF } from "./version-block.ts";

/** Above this, sorting the revisions for each batch is slower than scanning the whole history. */
const REVISIONS_MAX = 4_000;

/** See `VersionStore.changedIn`. Deleted keys stay in the tree until their deletion is compacted, so none is missed. */
export function changedRevisions(range: KeyRange, since: number, { blocks, tree }: StoreParts, budget: ReadBudget): number[] | undefined {
  const { from, to } = boundsOf(range);
  if (to !== null && to <= from) return [];
  if (tree.countBetween(from, to) > budget.scanLeft / 2) return undefined;
  const found = new Set<number>();
  const cursor = tree.seek(from);
  for (let newest = cursor.step(false); newest !== undefined && (to === null || cursor.key < to); newest = cursor.step(false)) {
    if (!budget.scan(1 + (cursor.key.length >>> 9))) return undefined;
    for (let ref = newest; ref !== NO_REF && blocks.modRevision(ref) >= since; ref = blocks.previous(ref)) {
      if (!budget.scan() || found.add(blocks.modRevision(ref)).size > REVISIONS_MAX) return undefined;
    }
  }
  return [...found].toSorted((a, b) => a - b);
}
