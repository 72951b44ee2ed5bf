/** Reads the outcomes and problems of schedules from a member's own store, for the runner and for the API. Checks no permission of the caller. */
import type { Bytes } from "../bytes/bytes.ts";
import { isName } from "../recipes/names.ts";
import { targetKeys } from "../recipes/push/target-keys.ts";
import { targetIn } from "../recipes/push/target.ts";
import { pendingRanges } from "../recipes/queues/queue-bound.ts";
import {
  PRIORITY_DEFAULT,
  STATE,
  backoffEnd,
  deadlineSegment,
  groupKey,
  isInFlightKey,
  itemIn,
  itemPrefix,
  queueKey,
  settingsKey,
  visiblePrefix,
} from "../recipes/queues/queue-keys.ts";
import { settingsIn } from "../recipes/queues/queue-settings.ts";
import type { StoredRun } from "../recipes/queues/schedule-runs.ts";
import type { ScheduleState } from "../recipes/queues/schedule.ts";
import { keysUnder, readOf } from "../recipes/requests.ts";
import type { StoreView } from "../store/store-view.ts";
import { hasKeys, readKey } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";
import { problemOfAuthor } from "./runner-context.ts";
import { readFailures } from "./push-log.ts";
import { diagnoseTarget } from "./push-problems.ts";
import { pauseProblem } from "./restore-keys.ts";
import { timestampMs } from "../recipes/timestamps.ts";

export const RUN_OUTCOMES = ["queued", "running", "retrying", "finished", "failed", "skipped", "missed", "unknown"] as const;
/** Keys of delayed messages and of those in flight are ordered by time. This many of each are searched. */
const SEARCHED_MAX = 10_000;

/** The keys of the messages that are delayed or in flight, by ID. */
interface QueueSearch {
  readonly keys: ReadonlyMap<string, Bytes>;
  readonly isComplete: boolean;
  /** IDs of the recent messages whose handler has failed after it had acknowledged them. */
  readonly lateFailures: ReadonlySet<string>;
}

/** Searches of the current revision, since thousands of schedules can share a queue. */
const searches = new WeakMap<StoreView, { readonly revision: number; readonly byQueue: Map<string, QueueSearch> }>();

function searchQueue(store: StoreView, queue: string): QueueSearch {
  if (searches.get(store)?.revision !== store.revision) searches.set(store, { revision: store.revision, byQueue: new Map() });
  const { byQueue } = searches.get(store)!;
  if (!byQueue.has(queue)) {
    const pages = [STATE.delayed, STATE.inFlight].map((state) =>
      store.range(readOf(keysUnder(queueKey(queue, state)), { limit: SEARCHED_MAX, keysOnly: true, skipCount: true })),
    );
    // A stored message may have lost its mark as scheduled, so all are searched.
    const found = pages.flatMap(({ kvs }) => kvs);
    const target = targetIn(queue, store.range(readOf(targetKeys(queue))).kvs);
    const failures = target === undefined ? [] : readFailures(store, target);
    byQueue.set(queue, {
      lateFailures: new Set(failures.filter(({ outcome }) => outcome === "delivered").map(({ id }) => id)),
      keys: new Map(found.map(({ key }) => [itemIn(key)?.id ?? "", key])),
      isComplete: pages.every(({ more }) => !more),
    });
  }
  return byQueue.get(queue)!;
}

const hasKeyUnder = (store: StoreView, prefix: Bytes): boolean => hasKeys(store, keysUnder(prefix));

export const isDeadLetter = (store: StoreView, queue: string, { id }: StoredRun): boolean =>
  id !== undefined && hasKeyUnder(store, queueKey(queue, STATE.dead + itemPrefix(id)));

/** What has become of a run's message, whether it is pushed or taken. */
export function readOutcome({ member: { store }, host }: LeaderServices, queue: string, run: StoredRun): (typeof RUN_OUTCOMES)[number] {
  if (run.outcome !== undefined || run.id === undefined || !isName(queue)) return run.outcome ?? "unknown";
  if (isDeadLetter(store, queue, run)) return "failed";
  if (hasKeyUnder(store, queueKey(queue, visiblePrefix(PRIORITY_DEFAULT) + itemPrefix(run.id)))) return "queued";
  const { keys, isComplete, lateFailures } = searchQueue(store, queue);
  const key = keys.get(run.id);
  if (key === undefined) return lateFailures.has(run.id) ? "failed" : isComplete ? "finished" : "unknown";
  const isHeld = isInFlightKey(key) && Number(deadlineSegment(key)) > timestampMs(host);
  return isHeld && !isBackingOff(store, queue, key) ? "running" : "retrying";
}

/** A message of a group waits for its retry among those in flight. */
function isBackingOff(store: StoreView, queue: string, key: Bytes): boolean {
  const { group } = itemIn(key)!;
  const kv = group !== null && isName(group) ? readKey(store, groupKey(queue, group)) : undefined;
  return kv !== undefined && backoffEnd(kv) !== undefined;
}

export const readMaxLength = (store: StoreView, queue: string): number | null => settingsIn(readKey(store, settingsKey(queue))).maxLength;

export function isQueueFull(store: StoreView, queue: string): boolean {
  const maxLength = readMaxLength(store, queue);
  if (maxLength === null) return false;
  return pendingRanges(queue).reduce((sum, range) => sum + store.range(readOf(range, { countOnly: true })).count, 0) >= maxLength;
}

/** Why a schedule has stopped, is blocked or has failed, apart from its target; null if it works or is paused. */
export function problemOfRuns(services: LeaderServices, schedule: ScheduleState): string | null {
  const { queue, problem, paused, nextAtMs, runs = [] } = schedule;
  if (problem !== null || paused === true || !isName(queue)) return problem ?? null;
  const { store } = services.member;
  const isLate = (nextAtMs ?? Infinity) <= services.host.clockMs() || runs[0]?.outcome === "missed";
  if (isLate && isQueueFull(store, queue)) return `its queue ${queue} is full`;
  if (!runs.some((run) => isDeadLetter(store, queue, run))) return null;
  const ended = runs.find((run) => ["finished", "failed", "unknown"].includes(readOutcome(services, queue, run)));
  return ended !== undefined && isDeadLetter(store, queue, ended)
    ? `its last run has failed: see the dead letter ${ended.id} of the queue ${queue}`
    : null;
}

/**
 * The `problem` of the API, which includes that of the queue's target.
 * @param mayReadTarget whether the text of the target's problem may be shown
 */
export function problemOfSchedule(services: LeaderServices, schedule: ScheduleState, mayReadTarget = (): boolean => true): string | null {
  const { queue, paused } = schedule;
  const problem = pauseProblem(services.member.store) ?? schedule.problem;
  if (problem !== null || paused === true || !isName(queue)) return problem ?? null;
  // The schedule only stops at its next run, which may be weeks away.
  const lostAuthor = schedule.by === undefined ? undefined : problemOfAuthor(services, { by: schedule.by });
  if (lostAuthor !== undefined) return lostAuthor;
  const target = targetIn(queue, services.member.store.range(readOf(targetKeys(queue))).kvs);
  const cause = target && diagnoseTarget(services, target).problem;
  return cause ? `the target of its queue ${queue} has a problem${mayReadTarget() ? `: ${cause}` : ""}` : problemOfRuns(services, schedule);
}
