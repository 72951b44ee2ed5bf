/**
 * How much history a store has, and how much it keeps by default: an amount in proportion to its live data, with a minimum size and age.
 * Sizes and ages are derived from the store, so they survive restarts and changes of leader.
 */
import { isReason } from "../../errors.ts";
import { firstIndex } from "../../first-index.ts";
import type { StateMachine } from "../../store/state-machine.ts";

type Store = Pick<StateMachine, "revision" | "compactedRevision" | "reclaimable" | "sizeInUseBytes" | "origin">;

/** Younger history is kept even beyond the budget. Kubernetes compacts within ten minutes, so the budget never interferes with it. */
export const HISTORY_MS_MIN = 3_600_000;
/** About 250,000 small writes. */
export const HISTORY_BYTES_MIN = 64 * 2 ** 20;
const HISTORY_PER_LIVE_BYTE = 2;
/** The part of the budget that a compaction frees at least, so that compactions are rare. */
const STEP_PART = 1 / 16;

export const budgetBytes = (liveBytes: number): number => Math.max(HISTORY_BYTES_MIN, HISTORY_PER_LIVE_BYTE * liveBytes);

/** The size of overwritten and deleted versions, as the quota counts it. */
export function historyBytes(store: Store): number {
  return store.reclaimable(Infinity, { after: store.compactedRevision, upTo: store.revision }).bytes;
}

/** When the oldest change that can still be undone was made, in milliseconds since 1970; 0 if there is none, or it has no time. */
export function oldestChangeMs(store: Store): number {
  const oldest = Math.max(1, store.compactedRevision) + 1;
  return oldest > store.revision ? 0 : writtenMs(store, oldest);
}

/**
 * The revision to compact at, so that the history fits its budget.
 * @param nowMs the command time of the store, which revisions are stamped with
 * @param held the oldest revision whose changes must be kept
 * @returns undefined if no compaction is due
 */
export function findBudgetCompaction(store: Store, nowMs: number, held: number): number | undefined {
  if (store.sizeInUseBytes() <= HISTORY_BYTES_MIN) return undefined;
  const history = historyBytes(store);
  const budget = budgetBytes(store.sizeInUseBytes() - history);
  if (history <= budget) return undefined;
  const upTo = Math.min(held - 1, lastRevisionUntil(store, nowMs - HISTORY_MS_MIN));
  if (upTo <= Math.max(1, store.compactedRevision)) return undefined;
  const { revision, bytes } = store.reclaimable(history - budget, { after: store.compactedRevision, upTo });
  return bytes >= budget * STEP_PART ? revision : undefined;
}

/** A binary search, since the times of revisions never decrease. */
function lastRevisionUntil(store: Store, timeMs: number): number {
  const base = Math.max(1, store.compactedRevision);
  return base + firstIndex(store.revision - base, (at) => writtenMs(store, base + 1 + at) <= timeMs);
}

/** 0 for a revision that was imported without a time. */
function writtenMs(store: Store, revision: number): number {
  try {
    return store.origin(revision).time;
  } catch (error) {
    if (isReason(error, "compacted")) return 0;
    throw error;
  }
}
