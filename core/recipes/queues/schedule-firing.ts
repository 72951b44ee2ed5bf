/**
 * Sends the messages of the schedules that are due. Any member may do that. One transaction adds the messages, sets the next time, and
 * compares the schedule with what was read, so that each message is added only once, whichever member leads.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { type ErrorCode, type QuorateError, isQuorateError } from "../../errors.ts";
import { recipeGrant } from "../../tokens/grant-text.ts";
import type { CallOptions, RecipeContext } from "../client-port.ts";
import { forgetBound, queueCapacity, whenAdding } from "./queue-bound.ts";
import { type StoredRun, TICKS_MAX, hasUnfinishedRun, trimRuns } from "./schedule-runs.ts";
import { commit, readKeys } from "../retry.ts";
import { modifiedAt, oneKey, putOp, readOf, txnOf } from "../requests.ts";
import { type Steps, inSlices } from "../../flow/steps.ts";
import { refuseUnknown } from "../unknown-options.ts";
import {
  type NextTick,
  type ScheduleState,
  type StoredSchedule,
  eachSchedule,
  encodeSchedule,
  intervalAfter,
  messageOf,
  readSchedule,
  scheduleKey,
  stateIn,
  updateSchedule,
} from "./schedule.ts";

/** After the clock was set back, a schedule waits this long for its next time, instead of repeating earlier ones. */
const UNREWOUND_MS_MAX = 60_000;
/** Limits of the schedules that fire concurrently. Each has its own transaction and author, but they share writes of the log. */
const BATCH = { schedules: 128, chars: 256 * 1024 };
/** Without `FireOptions.onFull`, a full queue is checked again after this time. */
const FULL_MS = 1_000;
/** Default of `FireOptions.toleranceMs`: enough for an election. */
const TOLERANCE_MS = 5_000;
/** Permanent errors, which stop a schedule. */
const STOPPING: ReadonlySet<string> = new Set<ErrorCode>(["permissionDenied", "unauthenticated", "invalidArgument"]);

export interface FireOptions extends CallOptions {
  /** Returns a context with the author's permissions. Default: the same for all. @throws QuorateError if the schedule may not run */
  contextOf?: ((schedule: ScheduleState) => RecipeContext) | undefined;
  /** Called for a schedule that may not run. It is stopped until it is written again. */
  onRefused?: ((schedule: ScheduleState, error: QuorateError) => void) | undefined;
  /** How overdue a run may be without counting as missed, in ms. Default 5 s. */
  toleranceMs?: number | undefined;
  /** For how long the caller was busy with the previous call, in ms. It is added to the tolerance. */
  busyMs?: number | undefined;
  /** When a new schedule was written, if known. Its first run is the next one after that. Default: now. */
  writtenAtMs?: ((schedule: ScheduleState) => number | undefined) | undefined;
  /** @internal Only the schedules with these keys. Default: all. */
  keys?: readonly Bytes[] | undefined;
  /** @internal Whether the clock was set back, so that the next time of a schedule may be too late. */
  rewinds?: boolean | undefined;
  /** @internal Called with the time at which a schedule is due next, if it has one. */
  onNext?: ((key: Bytes, atMs: number) => void) | undefined;
  /** @internal Called with each schedule that was read, after it has fired. */
  onChecked?: ((schedule: ScheduleState) => void) | undefined;
  /** @internal Called instead of `onNext` if a schedule waits for a full queue. */
  onFull?: ((schedule: ScheduleState) => void) | undefined;
  /** @internal Whether the message of a run is a dead letter. That is then stored, because the dead letter can be deleted. */
  hasFailed?: ((queue: string, run: StoredRun) => boolean) | undefined;
}

interface FirePass extends FireOptions {
  /** Earlier runs count as missed. It is the same for all schedules, so that none misses a run by waiting for the others. */
  readonly missedBeforeMs: number;
}

/**
 * Sends the due messages of all schedules. Each is sent only once, even if several members do this at the same time.
 * @returns when the next message is due; null if there is none
 */
export async function fireSchedules(context: RecipeContext, nextTick: NextTick, options: FireOptions = {}): Promise<number | null> {
  refuseUnknown("fireSchedules", options, [
    "contextOf",
    "onRefused",
    "toleranceMs",
    "busyMs",
    "writtenAtMs",
    "keys",
    "rewinds",
    "onNext",
    "onChecked",
    "onFull",
    "hasFailed",
    "signal",
  ]);
  const { toleranceMs = TOLERANCE_MS, busyMs = 0 } = options;
  const pass = { ...options, missedBeforeMs: context.host.clockMs() - toleranceMs - busyMs };
  let next: number | null = null;
  const schedules = options.keys === undefined ? eachSchedule(context, options) : schedulesAt(context, options.keys, options);
  for await (const batch of inBatches(schedules)) {
    const firing = batch.map(async (schedule) => {
      const at = await fireOrStop(context, schedule, nextTick, pass);
      options.onChecked?.(schedule);
      if (at === null) return;
      options.onNext?.(scheduleKey(schedule.name), at);
      if (next === null || at < next) next = at;
    });
    // Nothing may still be in progress when an error is thrown.
    await Promise.allSettled(firing);
    await Promise.all(firing);
  }
  return next;
}

async function* inBatches(schedules: AsyncIterable<ScheduleState>): AsyncGenerator<ScheduleState[], void, void> {
  let batch: ScheduleState[] = [];
  let chars = 0;
  for await (const schedule of schedules) {
    chars += schedule.body.length;
    if (batch.push(schedule) < BATCH.schedules && chars < BATCH.chars) continue;
    yield batch;
    [batch, chars] = [[], 0];
  }
  yield batch;
}

async function* schedulesAt(
  context: RecipeContext,
  keys: readonly Bytes[],
  { signal }: CallOptions,
): AsyncGenerator<ScheduleState, void, void> {
  for (const key of keys) yield* (await readKeys(context, readOf(oneKey(key)), { signal })).kvs.map(stateIn);
}

/** Runs a schedule. One that cannot run stops with the reason, so that it does not hold up the others. */
async function fireOrStop(context: RecipeContext, schedule: ScheduleState, nextTick: NextTick, options: FirePass): Promise<number | null> {
  if (schedule.problem !== null) return null;
  try {
    const own = options.contextOf?.(schedule) ?? context;
    const runs = schedule.runs?.map((run): StoredRun =>
      run.outcome === undefined && options.hasFailed?.(schedule.queue, run) ? { ...run, outcome: "failed" } : run,
    );
    if (runs?.some((run, at) => run !== schedule.runs![at])) {
      const key = scheduleKey(schedule.name);
      await commit(own, txnOf([modifiedAt(key, schedule.modRevision)], [putOp(key, encodeSchedule({ ...schedule, runs }))]), options);
      return own.host.clockMs();
    }
    const earlier = options.rewinds === true ? rewound(schedule, nextTick, own.host.clockMs()) : undefined;
    if (earlier !== undefined) {
      const key = scheduleKey(schedule.name);
      // If it was changed meanwhile, the change may have kept the late time.
      const { succeeded } = await commit(
        own,
        txnOf([modifiedAt(key, schedule.modRevision)], [putOp(key, encodeSchedule(earlier))]),
        options,
      );
      const changed = succeeded ? undefined : await readSchedule(context, schedule.name, { signal: options.signal });
      return changed === undefined ? own.host.clockMs() : await fireOrStop(context, changed, nextTick, options);
    }
    // A paused schedule still needs its first time, to know later whether it has missed a run.
    if (schedule.paused === true && schedule.nextAtMs !== null) return null;
    if (schedule.nextAtMs !== null && schedule.nextAtMs > own.host.clockMs()) return schedule.nextAtMs;
    return await whenAdding(own, schedule.queue, () => fire(own, schedule, nextTick, options), { ...options, priority: "high" });
  } catch (error) {
    if (!isQuorateError(error) || !STOPPING.has(error.code)) throw error;
    const isRight = error.code === "permissionDenied" && schedule.by !== undefined;
    const needs = `the grant ${recipeGrant("schedules", schedule.name, "manage")} and the grant ${recipeGrant("queues", schedule.queue, "put")}`;
    const problem = isRight ? `${schedule.by} no longer has the rights to run it, or never had: it needs ${needs}` : error.message;
    if (!(await updateSchedule(context, { ...schedule, problem }, options))) return context.host.clockMs(); // it was changed meanwhile, perhaps to one that can run
    options.onRefused?.(schedule, error);
    return null;
  }
}

/**
 * Moves the next time of a schedule back to its first time after now, except for times that its recent runs show as sent.
 * @returns undefined if it already has that time, or one that is near enough to wait for, which repeats no run
 */
function rewound(schedule: ScheduleState, nextTick: NextTick, nowMs: number): ScheduleState | undefined {
  const { nextAtMs: dueMs, everyMs, runs = [], rewoundFromMs = 0 } = schedule;
  if (dueMs === null || dueMs <= nowMs) return undefined;
  const firstAfter = (ms: number): number =>
    everyMs === undefined ? (nextTick(schedule, ms) ?? dueMs) : intervalAfter(dueMs, everyMs, ms);
  const isSent = (ms: number): boolean => runs.some(({ id, scheduledAt }) => id !== undefined && scheduledAt === Math.floor(ms));
  try {
    let nextAtMs = firstAfter(nowMs);
    if (dueMs - nextAtMs <= UNREWOUND_MS_MAX) return undefined;
    while (nextAtMs < dueMs && isSent(nextAtMs)) nextAtMs = firstAfter(nextAtMs + 1);
    return nextAtMs < dueMs - 1 ? { ...schedule, nextAtMs, rewoundFromMs: Math.max(dueMs, rewoundFromMs) } : undefined;
  } catch {
    return undefined; // its times are invalid, which stops it when it is due
  }
}

interface StopOptions {
  /** Why a schedule may not run; undefined if it may. */
  readonly problemOf: (schedule: ScheduleState) => string | undefined;
  readonly onStopped: (schedule: ScheduleState) => void;
}

/** Stops all running schedules that have a problem, until they are written again. */
export async function stopSchedules(context: RecipeContext, { problemOf, onStopped }: StopOptions): Promise<void> {
  for await (const found of eachSchedule(context, {})) {
    for (let schedule: ScheduleState | undefined = found; schedule?.problem === null; schedule = await readSchedule(context, found.name)) {
      const problem = problemOf(schedule);
      if (problem === undefined) break;
      if (await updateSchedule(context, { ...schedule, problem })) onStopped(schedule);
    }
  }
}

/**
 * Sends the messages of a schedule that is due, and stores its next time. A schedule that has no time yet only gets its first one.
 * @returns when to check it again; null if only a change can make it due
 */
async function fire(context: RecipeContext, schedule: ScheduleState, nextTick: NextTick, options: FirePass): Promise<number | null> {
  const { name, modRevision, queue, nextAtMs: dueMs } = schedule;
  const now = context.host.clockMs();
  const capacity = await queueCapacity(context, queue, options);
  const hasTime = dueMs !== null;
  const isSkipped = hasTime && schedule.overlap === "skip" && (await hasUnfinishedRun(context, schedule, options));
  const waitsForCapacity = hasTime && !isSkipped && capacity.free < 1 && schedule.catchUp !== "none";
  if (waitsForCapacity) {
    if (options.onFull === undefined) return now + FULL_MS;
    options.onFull(schedule);
    return null;
  }

  let firing: Firing | undefined;
  try {
    const plan = hasTime
      ? planDueRuns(schedule, dueMs, nextTick, { now, isSkipped, free: capacity.free, missedBeforeMs: options.missedBeforeMs })
      : planFirstRun(schedule, nextTick, options.writtenAtMs?.(schedule) ?? now);
    // After an outage, each schedule of a batch may need dozens of times.
    firing = await inSlices(context.host, 1, plan);
  } catch (error) {
    // Its times are invalid, which stops it.
    firing = { times: [], stored: { ...schedule, problem: (error as Error).message } };
  }
  if (firing === undefined) return null;

  const { times, stored } = firing;
  const messages = times.map((ms) => messageOf(schedule, ms));
  const bound = messages.length === 0 ? { compare: [], count: [] } : capacity;
  const compare = [modifiedAt(scheduleKey(name), modRevision), ...bound.compare];
  const writes = [putOp(scheduleKey(name), encodeSchedule(stored)), ...messages, ...bound.count];
  const { succeeded } = await commit(context, txnOf(compare, writes), options);
  if (succeeded) return stored.problem === null ? stored.nextAtMs : null;
  // Another member was faster, the response was lost, or the queue's maximum length has changed. The next check resolves it.
  forgetBound(context, queue);
  return now;
}

/** What one transaction of `fire` writes. */
interface Firing {
  /** The times to send messages for. */
  readonly times: readonly number[];
  readonly stored: StoredSchedule;
}

/** @returns undefined if the schedule's last run has passed */
function* planFirstRun(schedule: ScheduleState, nextTick: NextTick, afterMs: number): Steps<Firing | undefined> {
  const nextAtMs = nextTick(schedule, afterMs);
  yield;
  return nextAtMs === null ? undefined : { times: [], stored: { ...schedule, nextAtMs } };
}

interface DueRunsOptions extends Pick<FirePass, "missedBeforeMs"> {
  readonly now: number;
  /** Whether the runs are left out, because the previous one has not finished. */
  readonly isSkipped: boolean;
  /** How many more messages the queue accepts. */
  readonly free: number;
}

/** Chooses which of the runs since `dueMs` to send, and adds them to the schedule's list of runs. */
function* planDueRuns(schedule: ScheduleState, dueMs: number, nextTick: NextTick, options: DueRunsOptions): Steps<Firing> {
  const { now, isSkipped, free, missedBeforeMs } = options;
  const { times, nextAtMs } = yield* isSkipped
    ? due({ ...schedule, catchUp: "none" }, dueMs, nextTick, { now, most: 0, missedBeforeMs })
    : due(schedule, dueMs, nextTick, { now, most: Math.min(free, TICKS_MAX), missedBeforeMs });
  const at = Math.floor(now);
  const newRuns = times.map((ms, index): StoredRun => ({ scheduledAt: Math.floor(ms), at, pending: { index, nextAtMs } })).toReversed();
  // A time that the clock repeats had its outcome before, or is older than the schedule.
  const isLeftOut = times[0] !== dueMs && dueMs >= (schedule.rewoundFromMs ?? 0);
  if (isLeftOut) newRuns.push({ scheduledAt: Math.floor(dueMs), at, outcome: isSkipped ? "skipped" : "missed" });
  return { times, stored: { ...schedule, nextAtMs, runs: trimRuns([...newRuns, ...(schedule.runs ?? [])]) } };
}

/** Returns the times to send messages for, at most `most`, and the next time. Only `all` sends more than one. */
function* due(
  schedule: StoredSchedule,
  dueMs: number,
  nextTick: NextTick,
  { now, most, missedBeforeMs }: { readonly now: number; readonly most: number; readonly missedBeforeMs: number },
): Steps<{ readonly times: number[]; readonly nextAtMs: number | null }> {
  const { everyMs, rewoundFromMs = 0 } = schedule;
  // A clock that was wrongly set back and is right again must not repeat the runs in between.
  if (dueMs < rewoundFromMs && rewoundFromMs <= now) return yield* due(schedule, rewoundFromMs, nextTick, { now, most, missedBeforeMs });
  const catchUp = dueMs < rewoundFromMs ? "none" : schedule.catchUp;
  if (catchUp === "all") {
    const times: number[] = [];
    let nextAtMs: number | null = dueMs;
    for (; nextAtMs !== null && nextAtMs <= now && times.length < most; nextAtMs = nextTick(schedule, nextAtMs))
      yield void times.push(nextAtMs);
    return { times, nextAtMs };
  }
  const firstAfter = (ms: number): number | null => {
    if (dueMs > ms) return dueMs;
    return everyMs === undefined ? nextTick(schedule, ms) : intervalAfter(dueMs, everyMs, ms);
  };
  /** A run is also missed once the next one is due. The added millisecond keeps rounding from finding the same run again. */
  const newestInTime = function* (): Steps<number | null> {
    let newestMs: number | null = null;
    for (let ms = firstAfter(missedBeforeMs); ms !== null && ms <= now; ms = firstAfter(ms + 1)) yield void (newestMs = ms);
    return newestMs;
  };
  const atMs = catchUp === "one" ? dueMs : yield* newestInTime();
  return { times: atMs !== null && atMs <= now && most > 0 ? [atMs] : [], nextAtMs: firstAfter(now) };
}
