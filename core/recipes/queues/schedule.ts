/**
 * Schedules: messages that are added to a queue at given times. Any member that finds a schedule due may send its messages. One transaction
 * adds the messages, sets the next time, and compares the schedule with what was read, so that each message is added only once, whichever
 * member leads.
 *
 *     /quorate/schedules/<name>
 */
import { type Bytes, successor } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { type ErrorCode, type QuorateError, errAbsent, errBadField, isQuorateError, isReason } from "../../errors.ts";
import { NOT_WELL_FORMED, isWellFormed } from "../../values/text.ts";
import type { Compare, KeyValue, Operation } from "../../store/command.ts";
import { recipeGrant } from "../../tokens/grant-text.ts";
import type { AsOf, CallOptions, OnceOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { unchangedOps } from "../declare.ts";
import { deduplicate } from "../dedup.ts";
import { nameOfKey, prefixOf, segmentOf } from "../names.ts";
import { forgetBound, queueCapacity, whenAdding } from "./queue-bound.ts";
import { prepareEnqueue } from "./queue-add.ts";
import { idsAt, putWithin } from "./queue.ts";
import { type StoredRun, TICKS_MAX, hasUnfinishedRun, parseRuns, trimRuns, withMissedRun } from "./schedule-runs.ts";
import { timeOfRun } from "./time-of-run.ts";
import { checkTimes } from "./schedule-times.ts";
import { commit, readKeys } from "../retry.ts";
import { deleteOp, keysUnder, modifiedAt, oneKey, putOp, readOf, recordOps, txnOf } from "../requests.ts";
import { type Steps, converted, inSlices } from "../../flow/steps.ts";
import { objectIn } from "../stored.ts";
import { refuseOptions, refuseUnknown } from "../unknown-options.ts";

const KIND = "schedules";
/** After the clock was set back, a schedule waits this long for its next time, instead of repeating earlier ones. */
const UNREWOUND_MS_MAX = 60_000;
const ROOT = "/quorate/schedules/" as Bytes;
/** Limits of the schedules that fire concurrently. Each has its own transaction and author, but they share writes of the log. */
const BATCH = { schedules: 128, chars: 256 * 1024 };
/** Releases 0.4 to 0.11 have stored this `problem` for a paused schedule. It is ignored. */
const PAUSED = "it is paused";
/** Without `FireOptions.onFull`, a full queue is checked again after this time. */
const FULL_MS = 1_000;
/** Default of `FireOptions.toleranceMs`: enough for an election. */
const TOLERANCE_MS = 5_000;
/** Page size of the scan for due schedules. */
const PAGE = { keys: 1_000, bytes: 1024 * 1024 };
const EVERY_MS_MIN = 1_000;
/** Permanent errors, which stop a schedule. */
const STOPPING: ReadonlySet<string> = new Set<ErrorCode>(["permissionDenied", "unauthenticated", "invalidArgument"]);

/** When a schedule runs, and the message that it then adds to a queue. */
export interface Schedule {
  /** Cron expression of 5 fields, of 6 that begin with seconds, or of AWS EventBridge. Give either this or an interval. */
  cron?: string | undefined;
  /** Interval in ms, at least 1000. */
  everyMs?: number | undefined;
  /** Time zone of `cron`, in full, such as `Europe/Berlin`. Default: UTC. */
  tz?: string | undefined;
  /** Name of the queue. */
  queue: string;
  /** Body of each message. */
  body: string;
  /** How many of the runs missed during an outage, or while a problem had stopped the schedule, to send afterwards: none, one or all. */
  catchUp: "none" | "one" | "all";
  /** `skip` leaves out a run while the message of the previous one is queued, in flight or waits for a retry. Default: `allow`. */
  overlap?: "allow" | "skip" | undefined;
}

/** A stored schedule and its current state. */
export interface ScheduleState extends Schedule {
  /** Name of the schedule. */
  name: string;
  /** When the next message is due; null if not yet known. It is a time of the store's clock. */
  nextAtMs: number | null;
  /** Why the schedule cannot run; null if it can. */
  problem: string | null;
  /** Set while it is paused. */
  paused?: true | undefined;
  /** @internal Newest first. */
  runs?: readonly StoredRun[] | undefined;
  /** User with whose permissions it runs. Missing if it was written while authentication was off. */
  by?: string | undefined;
  /** @internal Set by the server if it was written with a scoped token. */
  token?: ScheduleToken | undefined;
  /** @internal Its next time before the clock was set back. Earlier runs have had their turn, so they are never caught up. */
  rewoundFromMs?: number | undefined;
  /** Revision of its last change. */
  modRevision: number;
}

/** @internal The ID of a scoped token, and of the key that signed it. */
export interface ScheduleToken {
  readonly id: string;
  readonly kid?: string | undefined;
  /** Set for a derived token: see `derivationOf` in core/tokens/scoped-token.ts. */
  readonly derivation?: string | undefined;
  /** Set if an administrator has named another user as the author. */
  readonly user?: string | undefined;
}

interface StoredSchedule extends Schedule {
  readonly nextAtMs: number | null;
  readonly problem: string | null;
  readonly paused?: true | undefined;
  readonly runs?: readonly StoredRun[] | undefined;
  readonly by?: string | undefined;
  readonly token?: ScheduleToken | undefined;
  readonly rewoundFromMs?: number | undefined;
}

/** Returns a schedule's next run after a time. @throws Error if the schedule is invalid */
export type NextTick = (schedule: Schedule, afterMs: number) => number | null;

interface PutScheduleOptions extends CallOptions {
  /** The writing user, if known. Another author's schedule is rewritten even if unchanged, since it runs with the author's permissions. */
  readonly author?: string | undefined;
  /** @internal ID of the writer's scoped token, if known. As with the author, a schedule of another token is rewritten. */
  readonly tokenId?: string | undefined;
  /** @internal See `ScheduleToken.derivation`. */
  readonly derivation?: string | undefined;
  /** @internal Its first run, if its times are new. Default: the leader calculates it, with a second write. */
  readonly firstAtMs?: number | null | undefined;
  /** @internal Returns more for the same transaction. Called again if that fails. */
  readonly beside?: (() => Promise<{ readonly compare: readonly Compare[]; readonly operations: readonly Operation[] }>) | undefined;
}

/**
 * Creates or replaces a schedule. The server calculates its next run, which is unchanged if `cron`, `everyMs` and `tz` are.
 * @returns the revision of its last change @throws QuorateError `badField`
 */
export async function putSchedule(
  context: RecipeContext,
  name: string,
  schedule: Schedule,
  options: PutScheduleOptions = {},
): Promise<AsOf> {
  checkSchedule(schedule);
  const { firstAtMs = null, beside, signal } = options;
  const key = scheduleKey(name);
  const put = (old: ScheduleState | undefined): Operation[] => {
    const stored = replacementOf(old, schedule, { firstAtMs, nowMs: context.host.clockMs() });
    return [putOp(key, encode(stored)), ...recordOps(context)];
  };
  for (;;) {
    const { compare = [], operations = [] } = (await beside?.()) ?? {};
    let old: ScheduleState | undefined;
    try {
      old = await readSchedule(context, name, { signal });
    } catch (error) {
      if (!isReason(error, "permissionDenied")) throw error;
      // A role that may only write cannot compare.
      const result = await commit(context, txnOf(compare, [...put(undefined), ...operations]), { signal });
      if (result.succeeded) return result;
      continue;
    }
    const oldRevision = old?.modRevision ?? 0;
    const isUnchanged = old !== undefined && isUpToDate(old, schedule, options);
    const writes = isUnchanged ? unchangedOps(context, key, oldRevision) : put(old);
    const request = txnOf([modifiedAt(key, oldRevision), ...compare], [...writes, ...operations]);
    const { succeeded, revision } = await commit(context, request, { signal });
    if (succeeded) return { revision: isUnchanged ? oldRevision : revision };
  }
}

/** Whether a stored schedule already runs as declared, and with the writer's permissions. Writing a stopped one restarts it. */
function isUpToDate(old: ScheduleState, schedule: Schedule, { author, tokenId, derivation }: PutScheduleOptions): boolean {
  const wanted = { by: author, ...schedule, overlap: storedOverlap(schedule) };
  const hasSameFields = (["queue", "body", "catchUp", "overlap", "by"] as const).every((field) => old[field] === wanted[field]);
  const hasSameToken = old.token?.id === tokenId && old.token?.derivation === derivation;
  return old.problem === null && hasSameTimes(old, schedule) && hasSameFields && hasSameToken;
}

/** What to store for a declared schedule: its fields, and as much of the old one's state as still applies. */
function replacementOf(
  old: ScheduleState | undefined,
  schedule: Schedule,
  { firstAtMs, nowMs }: { readonly firstAtMs: number | null; readonly nowMs: number },
): StoredSchedule {
  const dueMs = typeof old?.nextAtMs === "number" ? old.nextAtMs : null;
  // A stopped schedule keeps its time too, so that `catchUp` applies to the runs since then.
  const keepsTime = old !== undefined && hasSameTimes(old, schedule) && (dueMs !== null || old.problem === null);
  const nextAtMs = keepsTime ? dueMs : firstAtMs;
  // The outcomes of runs are looked up in the queue.
  const oldRuns = old?.queue === schedule.queue ? old.runs : undefined;
  const runs = keepsTime ? oldRuns : withMissedRun(oldRuns, dueMs, nowMs);
  const kept = { paused: old?.paused, runs, rewoundFromMs: keepsTime ? old.rewoundFromMs : undefined };
  return { ...schedule, ...kept, overlap: storedOverlap(schedule), nextAtMs, problem: null, token: undefined };
}

/** The default is not stored. */
function storedOverlap({ overlap }: Schedule): "skip" | undefined {
  return overlap === "skip" ? "skip" : undefined;
}

function hasSameTimes(a: Schedule, b: Schedule): boolean {
  return a.cron === b.cron && a.everyMs === b.everyMs && (a.tz ?? "UTC") === (b.tz ?? "UTC");
}

/** Validates a schedule, except for the syntax of its cron expression. @throws QuorateError `badField` */
export function checkSchedule(schedule: Schedule): void {
  const { cron, everyMs, queue } = schedule;
  if (Number.isNaN(Number(everyMs ?? 0))) throw errBadField("everyMs", "everyMs: must be a number of milliseconds");
  if ((cron === undefined) === (everyMs === undefined)) throw errBadField("cron", "cron: set either cron or every, but not both");
  if (everyMs !== undefined && !(everyMs >= EVERY_MS_MIN)) throw errBadField("every", "every: must be at least 1s");
  if (!["allow", "skip"].includes(schedule.overlap ?? "allow")) throw errBadField("overlap", "overlap: must be allow or skip");
  if (!isWellFormed(schedule.body)) throw errBadField("body", `body: ${NOT_WELL_FORMED}`);
  checkTimes(schedule);
  segmentOf(queue, "queue");
}

/** Reads a schedule. @returns undefined if it does not exist */
export async function readSchedule(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<ScheduleState | undefined> {
  refuseUnknown("readSchedule", options, ["signal", "serializable", "minRevision"]);
  const { kvs } = await readKeys(context, readOf(oneKey(scheduleKey(name))), options);
  return kvs[0] === undefined ? undefined : stateIn(kvs[0]);
}

/** Reads all schedules. */
export async function listSchedules(context: RecipeContext, options: ReadOptions = {}): Promise<ScheduleState[]> {
  const { kvs } = await readKeys(context, readOf(keysUnder(ROOT)), options);
  return inSlices(context.host, kvs.length, converted(kvs, stateIn));
}

/** Deletes a schedule. Messages that it has already sent stay in the queue. */
export async function deleteSchedule(context: RecipeContext, name: string): Promise<void> {
  refuseOptions("deleteSchedule", arguments[2]);
  await commit(context, txnOf([], [deleteOp(oneKey(scheduleKey(name))), ...recordOps(context)]));
}

/**
 * Pauses or resumes a schedule. Times that have passed during the pause are listed as missed, and not caught up.
 * @returns false if the schedule was changed since it was read
 */
export async function setSchedulePaused(context: RecipeContext, schedule: ScheduleState, isPaused: boolean): Promise<boolean> {
  if ((schedule.paused === true) === isPaused) return true;
  if (isPaused) return update(context, { ...schedule, paused: true });
  const nowMs = context.host.clockMs();
  const runs = withMissedRun(schedule.runs, schedule.nextAtMs, nowMs);
  return update(context, { ...schedule, paused: undefined, nextAtMs: nextAfterPause(schedule, nowMs), runs });
}

/** @returns null if the leader has to calculate it */
function nextAfterPause({ nextAtMs: dueMs, everyMs }: ScheduleState, nowMs: number): number | null {
  if (dueMs === null || dueMs > nowMs) return dueMs;
  return everyMs === undefined ? null : intervalAfter(dueMs, everyMs, nowMs);
}

/** The first time of an interval after `ms`. It is counted from `dueMs`, so that a delay or a pause does not shift later times. */
function intervalAfter(dueMs: number, everyMs: number, ms: number): number {
  return dueMs + (Math.floor((ms - dueMs) / everyMs) + 1) * everyMs;
}

export type RunScheduleOptions = OnceOptions;

/**
 * Sends a schedule's message now, in addition to its scheduled runs. Without `idempotencyKey`, the client does not retry.
 * @throws QuorateError `keyAbsent`, `queueFull`
 */
export async function runSchedule(context: RecipeContext, name: string, options: RunScheduleOptions = {}): Promise<AsOf> {
  return { revision: (await sendManualRun(context, name, options)).revision };
}

/** A run that a caller has asked for. */
export interface ManualRun extends AsOf {
  readonly queue: string;
  readonly atMs: number;
}

/** Implements `runSchedule`. For a repeated request, only the revision is that of the first. */
export async function sendManualRun(
  context: RecipeContext,
  name: string,
  { idempotencyKey, signal }: RunScheduleOptions,
): Promise<ManualRun> {
  const schedule = await readSchedule(context, name, { signal });
  if (schedule === undefined) throw errAbsent(`the schedule ${JSON.stringify(name)}`, { name });
  const { queue } = schedule;
  const atMs = Math.floor(context.host.clockMs());
  const puts = [messageOf(schedule, atMs)];
  const revision = await deduplicate(context, { kind: KIND, name, key: idempotencyKey, request: [], signal }, (parts) =>
    putWithin(context, queue, { puts, parts, signal, isOnce: idempotencyKey !== undefined }),
  );
  return { revision, queue, atMs };
}

/** Adds a manual run to the schedule's runs, unless it is there. @returns false if the schedule was changed since it was read */
export async function recordManualRun(context: RecipeContext, schedule: ScheduleState, run: ManualRun): Promise<boolean> {
  const { runs = [] } = schedule;
  const id = idsAt(run.revision, 1)[0]!;
  if (schedule.queue !== run.queue || runs.some((listed) => listed.id === id)) return true;
  const added = [{ scheduledAt: run.atMs, at: run.atMs, id }, ...runs].toSorted((a, b) => timeOfRun(b) - timeOfRun(a));
  return update(context, { ...schedule, runs: trimRuns(added) });
}

/**
 * Takes back the stored failure of runs whose messages are in the queue again.
 * @returns false if the schedule was changed since it was read
 */
export async function reopenRuns(context: RecipeContext, schedule: ScheduleState, ids: readonly string[]): Promise<boolean> {
  const isRetried = ({ id = "", outcome }: StoredRun): boolean => outcome === "failed" && ids.includes(id);
  const { runs = [] } = schedule;
  if (!runs.some(isRetried)) return true;
  const reopened = ({ outcome: _, ...run }: StoredRun): StoredRun => run;
  return update(context, { ...schedule, runs: runs.map((run) => (isRetried(run) ? reopened(run) : run)) });
}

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

/** Reads the schedules in pages, since together they may exceed a member's heap. */
async function* eachSchedule(context: RecipeContext, options: CallOptions): AsyncGenerator<ScheduleState, void, void> {
  const paged = { signal: options.signal, bytesMax: PAGE.bytes };
  for (let rest = keysUnder(ROOT); ;) {
    const { kvs, more } = await readKeys(context, readOf(rest, { limit: PAGE.keys, skipCount: true }), paged);
    yield* await inSlices(context.host, kvs.length, converted(kvs, stateIn));
    if (!more) return;
    rest = { ...rest, key: successor(kvs.at(-1)!.key) };
  }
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
      await commit(own, txnOf([modifiedAt(key, schedule.modRevision)], [putOp(key, encode({ ...schedule, runs }))]), options);
      return own.host.clockMs();
    }
    const earlier = options.rewinds === true ? rewound(schedule, nextTick, own.host.clockMs()) : undefined;
    if (earlier !== undefined) {
      const key = scheduleKey(schedule.name);
      // If it was changed meanwhile, the change may have kept the late time.
      const { succeeded } = await commit(own, txnOf([modifiedAt(key, schedule.modRevision)], [putOp(key, encode(earlier))]), options);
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
    if (!(await update(context, { ...schedule, problem }, options))) return context.host.clockMs(); // it was changed meanwhile, perhaps to one that can run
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

/** @returns false if the schedule was changed meanwhile */
async function update(context: RecipeContext, schedule: ScheduleState, options: CallOptions = {}): Promise<boolean> {
  const key = scheduleKey(schedule.name);
  // A full store lets a value of any size grow a little, but only in a transaction that also deletes. No schedule has this second key.
  const writes = [putOp(key, encode(schedule)), deleteOp(oneKey(`${key}/stopped` as Bytes))];
  return (await commit(context, txnOf([modifiedAt(key, schedule.modRevision)], writes), options)).succeeded;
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
      if (await update(context, { ...schedule, problem })) onStopped(schedule);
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
  const writes = [putOp(scheduleKey(name), encode(stored)), ...messages, ...bound.count];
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

/** The group also keeps manual runs and those that are caught up from overlapping. */
function messageOf({ name, queue, body, overlap }: ScheduleState, scheduledAt: number): Operation {
  return prepareEnqueue({ queue, body: utf8Encode(body), group: overlap === "skip" ? name : null, scheduledAt }, scheduledAt);
}

/** Parses the schedule that a key stores. */
export function stateIn({ key, value, modRevision }: KeyValue): ScheduleState {
  const name = nameOfKey(KIND, key) ?? "";
  const stored = objectIn(value) as StoredSchedule | undefined;
  const isSchedule = typeof stored?.queue === "string" && typeof stored.body === "string" && scheduleKey(name) === key;
  const hasValidToken = stored?.token === undefined || /^[\w-]+$/.test((stored.token as ScheduleToken | null)?.id ?? "");
  if (isSchedule && hasValidToken) {
    const problem = stored.paused === true && stored.problem === PAUSED ? null : stored.problem;
    return { ...stored, problem, ...(stored.runs !== undefined && { runs: parseRuns(stored, modRevision) }), name, modRevision };
  }
  const nothing = { queue: "", body: "", catchUp: "none", nextAtMs: null } as const;
  return { ...nothing, problem: "written by another program", name, modRevision };
}

function encode(stored: StoredSchedule & { readonly name?: string; readonly modRevision?: number }): Bytes {
  const { name: _, modRevision: __, ...rest } = stored;
  return utf8Encode(JSON.stringify(rest));
}

/** Returns the key that stores a schedule. @throws QuorateError `badField` */
export function scheduleKey(name: string): Bytes {
  return prefixOf(KIND, name).slice(0, -1) as Bytes;
}
