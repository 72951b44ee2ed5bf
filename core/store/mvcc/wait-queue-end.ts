/**
 * Finds the oldest or newest key of a range. Lock and election waiters request both, in etcd's clients as in ours, and a wait queue can
 * have thousands of keys. So keys are compared in place, and only the result is decoded.
 */
import type { KeyValue, RangeRequest } from "../command.ts";
import { boundsOf } from "./key-range.ts";
import { passesAt } from "./range-request.ts";
import type { ReadBudget } from "./read-budget.ts";
import type { StoreParts } from "./store-parts.ts";
import { NO_REF, type VersionRef } from "./version-block.ts";

/** Whether a request selects only the key that was created or modified first, or last. */
export const wantsWaitQueueEnd = ({ limit, sortTarget, sortOrder }: RangeRequest): boolean =>
  limit === 1 && sortOrder !== "none" && (sortTarget === "create" || sortTarget === "mod");

/**
 * Executes such a request at the latest revision. Ties go to the first key in byte order.
 * @param budget charged for each key that passes the filters, as if all were read
 * @returns that key, followed by one other matching key if there is any
 */
export function waitQueueEnd(
  { blocks, tree }: Pick<StoreParts, "blocks" | "tree">,
  request: RangeRequest,
  budget?: ReadBudget,
): VersionRef[] {
  const sign = request.sortOrder === "descend" ? -1 : 1;
  const byCreation = request.sortTarget === "create";
  let best: VersionRef = NO_REF;
  let other: VersionRef = NO_REF;
  let bestRank = Infinity;
  const visit = (ref: VersionRef): boolean => {
    const created = blocks.createRevision(ref);
    const changed = blocks.modRevision(ref);
    if (!passesAt(created, changed, request)) return true;
    if (budget?.take(blocks.keyBytes(ref) + blocks.valueBytes(ref)) === false) return false;
    const rank = sign * (byCreation ? created : changed);
    if (rank >= bestRank) other = ref;
    else {
      other = best;
      best = ref;
      bestRank = rank;
    }
    return true;
  };
  tree.everyRun(boundsOf(request), (run) => run.every(visit));
  return [best, other].filter((ref) => ref !== NO_REF);
}

/** Decodes the result of `waitQueueEnd`. The second key only signals `more`, and has no value. */
export const readWaitQueueEnd = (parts: StoreParts, request: RangeRequest, budget: ReadBudget | undefined): KeyValue[] =>
  waitQueueEnd(parts, request, budget).map((ref, at) => parts.blocks.read(ref, undefined, at > 0));
