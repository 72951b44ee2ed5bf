/** Lists explicitly granted leases, of which there may be a million. Users see only leases whose keys they may read. */
import type { LeaseId } from "../command.ts";
import type { LeaseTable } from "../state-storage-port.ts";
import type { Steps } from "../../flow/steps.ts";

/** Number of leases scanned and keys checked per step. */
const STEP_COST = 2_000;
/** Memory for a lease while it is listed. */
const LISTED_BYTES = 24;

/** The leases that existed at one moment of the listing, in the order in which they were granted. */
export interface LeaseList {
  readonly ids: LeaseId[];
  /** Whether any leases were hidden. */
  readonly isPartial: boolean;
}

/** See `StoreView.listLeases`. */
export function* listLeases(table: LeaseTable, isShown?: (id: LeaseId) => boolean): Steps<LeaseList> {
  if (table.size > STEP_COST) yield table.size * LISTED_BYTES;
  const ids: LeaseId[] = [];
  let [cost, isPartial] = [0, false];
  for (const { id, v2 } of table.all()) {
    if (cost >= STEP_COST) {
      yield;
      cost = 0;
    }
    cost += isShown === undefined ? 1 : 1 + table.keyCount(id);
    if (v2 !== null) continue;
    if (isShown?.(id) === false) isPartial = true;
    else ids.push(id);
  }
  return { ids, isPartial };
}

/** Runs a listing to completion without yielding, and returns its ids. */
export function idsOf(listing: Steps<LeaseList>): LeaseId[] {
  for (let step = listing.next(); ; step = listing.next()) if (step.done === true) return step.value.ids;
}
