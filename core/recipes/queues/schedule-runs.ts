/** The recent runs of a schedule. They are stored in its value, by the transaction that sends their messages. */
import type { CallOptions, RecipeContext } from "../client-port.ts";
import { foundAt, keysUnder, oneKey, rangeOp, txnOf } from "../requests.ts";
import { commit } from "../retry.ts";
import { PRIORITY_DEFAULT, groupKey, itemPrefix, queueKey, visiblePrefix } from "./queue-keys.ts";
import { idsAt } from "./queue.ts";
import { timeOfRun } from "./time-of-run.ts";

const RUNS_MAX = 10;
/** Maximum number of messages that one transaction adds. */
export const TICKS_MAX = 50;

/** @internal A run in the value of its schedule. */
export interface StoredRun {
  readonly scheduledAt: number;
  /** When it was sent or left out. */
  readonly at: number;
  /** Missing if it has no message. */
  readonly id?: string;
  /** Missing unless it has no message, or that became a dead letter or was deleted. Other outcomes are read from the queue. */
  readonly outcome?: "skipped" | "missed" | "failed" | "unknown";
  /**
   * Stored instead of `id`, which depends on the revision of the write: the position of the message in its transaction. Releases before 0.4
   * have copied this field when they ran or stopped the schedule, so it only counts while the next time is the same and there is no problem.
   */
  readonly pending?: { readonly index: number; readonly nextAtMs: number | null };
}

/** Returns the runs in a stored schedule, with their IDs. Those that another program has written are ignored. */
export function parseRuns(
  stored: { readonly runs?: unknown; readonly nextAtMs: number | null; readonly problem: string | null },
  modRevision: number,
): StoredRun[] {
  const runs = Array.isArray(stored.runs) ? (stored.runs as (StoredRun | null)[]).slice(0, RUNS_MAX) : [];
  return runs.flatMap((one) => {
    if (one === null || !Number.isSafeInteger(one.scheduledAt) || !Number.isSafeInteger(one.at)) return [];
    const { pending, ...run } = one;
    if (!pending) return run.id === undefined || (typeof run.id === "string" && /^[\d.]+$/.test(run.id)) ? run : [];
    const isCurrent = pending.nextAtMs === stored.nextAtMs && stored.problem === null && Number.isInteger(pending.index);
    const id = isCurrent && idsAt(modRevision, Math.min(pending.index + 1, TICKS_MAX))[pending.index];
    return id ? { ...run, id } : [];
  });
}

/** Shortens a list of runs, newest first. The last one with a message is always kept, because it may be why the others were skipped. */
export function trimRuns(runs: readonly StoredRun[]): StoredRun[] {
  const sent = runs.findIndex(({ id, pending }) => id !== undefined || pending !== undefined);
  return sent < RUNS_MAX ? runs.slice(0, RUNS_MAX) : [...runs.slice(0, RUNS_MAX - 1), runs[sent]!];
}

/** Adds a `missed` entry if a time that is about to be discarded has passed. It also stands for the later times until now. */
export function withMissedRun(
  runs: readonly StoredRun[] | undefined,
  dueMs: number | null,
  nowMs: number,
): readonly StoredRun[] | undefined {
  if (dueMs === null || dueMs > nowMs) return runs;
  const missed: StoredRun = { scheduledAt: Math.floor(dueMs), at: Math.floor(nowMs), outcome: "missed" };
  const isLater = (run: StoredRun): boolean => timeOfRun(run) > dueMs && timeOfRun(run) <= nowMs;
  const known = runs ?? [];
  // Manual runs can have happened since.
  return trimRuns([...known.filter(isLater), missed, ...known.filter((run) => !isLater(run))]);
}

/** Whether the last message is still visible, or the schedule's group has one that is in flight or waits for a retry. */
export async function hasUnfinishedRun(
  context: RecipeContext,
  { name, queue, runs }: { readonly name: string; readonly queue: string; readonly runs?: readonly StoredRun[] | undefined },
  { signal }: CallOptions,
): Promise<boolean> {
  const last = runs?.find(({ id }) => id !== undefined);
  const ranges = [oneKey(groupKey(queue, name))];
  if (last?.id !== undefined) ranges.push(keysUnder(queueKey(queue, visiblePrefix(PRIORITY_DEFAULT) + itemPrefix(last.id))));
  const reads = ranges.map((range) => rangeOp(range, { keysOnly: true }));
  const result = await commit(context, txnOf([], reads), { signal });
  return reads.some((_, at) => foundAt(result, at).length > 0);
}
