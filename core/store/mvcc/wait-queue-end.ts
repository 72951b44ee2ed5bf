/**
 * Finds the oldest or the newest key of a range. Whoever waits for a lock or an election asks for both, in etcd's clients as in ours, and a
 * line can have thousands of keys. So they are compared where they are, and only the one that is found is read.
 */
import type { KeyValue, RangeRequest } from "../command.ts";
import { boundsOf } from "./key-range.ts";
import { passesAt } from "./range-request.ts";
import type { ReadBudget } from "./read-budget.ts";
import type { StoreParts } from "./store-parts.ts";
import { NOWHERE, type Place } from "./version-block.ts";

/** Whether a request wants the one key that was created or changed first, or last. */
export const wantsLineEnd = ({ limit, sortTarget, sortOrder }: RangeRequest): boolean =>
  limit === 1 && sortOrder !== "none" && (sortTarget === "create" || sortTarget === "mod");

/**
 * Answers such a request for the latest state. Of equal keys, the first in byte order is found.
 * @param budget is asked for each key that passes the filters, as if all were read
 * @returns that key, followed by any other one that passes the filters if there is one
 */
export function lineEnd({ blocks, tree }: Pick<StoreParts, "blocks" | "tree">, request: RangeRequest, budget?: ReadBudget): Place[] {
  const sign = request.sortOrder === "descend" ? -1 : 1;
  const byCreation = request.sortTarget === "create";
  let best: Place = NOWHERE;
  let other: Place = NOWHERE;
  let bestRank = Infinity;
  const visit = (place: Place): boolean => {
    const created = blocks.createRevision(place);
    const changed = blocks.modRevision(place);
    if (!passesAt(created, changed, request)) return true;
    if (budget?.take(blocks.keyBytes(place) + blocks.valueBytes(place)) === false) return false;
    const rank = sign * (byCreation ? created : changed);
    if (rank >= bestRank) other = place;
    else {
      other = best;
      best = place;
      bestRank = rank;
    }
    return true;
  };
  tree.everyRun(boundsOf(request), (run) => run.every(visit));
  return [best, other].filter((place) => place !== NOWHERE);
}

/** Reads those keys. The second one only shows that there are more, and has no value. */
export const readLineEnd = (parts: StoreParts, request: RangeRequest, budget: ReadBudget | undefined): KeyValue[] =>
  lineEnd(parts, request, budget).map((place, at) => parts.blocks.read(place, undefined, at > 0));
