/**
 * Schedules: messages that are added to a queue at given times. schedule-firing.ts sends them.
 *
 *     /quorate/schedules/<name>
 */
import { type Bytes, successor } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { errAbsent, errBadField, isReason } from "../../errors.ts";
import { NOT_WELL_FORMED, isWellFormed } from "../../values/text.ts";
import type { Compare, KeyValue, Operation } from "../../store/command.ts";
import type { AsOf, CallOptions, OnceOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { unchangedOps } from "../declare.ts";
import { deduplicate } from "../dedup.ts";
import { nameOfKey, prefixOf, segmentOf } from "../names.ts";
import { prepareEnqueue } from "./queue-add.ts";
import { idsAt, putWithin } from "./queue.ts";
import { type StoredRun, parseRuns, trimRuns, withMissedRun } from "./schedule-runs.ts";
import { timeOfRun } from "./time-of-run.ts";
import { checkTimes } from "./schedule-times.ts";
import { commit, readKeys } from "../retry.ts";
import { deleteOp, keysUnder, modifiedAt, oneKey, putOp, readOf, recordOps, txnOf } from "../requests.ts";
import { converted, inSlices } from "../../flow/steps.ts";
import { objectIn } from "../stored.ts";
import { refuseOptions, refuseUnknown } from "../unknown-options.ts";

const KIND = "schedules";
const ROOT = "/quorate/schedules/" as Bytes;
/** Releases 0.4 to 0.11 have stored this `problem` for a paused schedule. It is ignored. */
const PAUSED = "it is paused";
/** Page size of the scan for due schedules. */
const PAGE = { keys: 1_000, bytes: 1024 * 1024 };
const EVERY_MS_MIN = 1_000;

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

/** A schedule as its key stores it. */
export interface StoredSchedule extends Schedule {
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
    return [putOp(key, encodeSchedule(stored)), ...recordOps(context)];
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
  if (isPaused) return updateSchedule(context, { ...schedule, paused: true });
  const nowMs = context.host.clockMs();
  const runs = withMissedRun(schedule.runs, schedule.nextAtMs, nowMs);
  return updateSchedule(context, { ...schedule, paused: undefined, nextAtMs: nextAfterPause(schedule, nowMs), runs });
}

/** @returns null if the leader has to calculate it */
function nextAfterPause({ nextAtMs: dueMs, everyMs }: ScheduleState, nowMs: number): number | null {
  if (dueMs === null || dueMs > nowMs) return dueMs;
  return everyMs === undefined ? null : intervalAfter(dueMs, everyMs, nowMs);
}

/** The first time of an interval after `ms`. It is counted from `dueMs`, so that a delay or a pause does not shift later times. */
export function intervalAfter(dueMs: number, everyMs: number, ms: number): number {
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
  return updateSchedule(context, { ...schedule, runs: trimRuns(added) });
}

/**
 * Changes the stored outcomes of runs.
 * @param outcomes by the ID of the message; undefined takes one back
 * @returns false if the schedule was changed since it was read
 */
export async function setOutcomes(
  context: RecipeContext,
  schedule: ScheduleState,
  outcomes: ReadonlyMap<string, StoredRun["outcome"]>,
): Promise<boolean> {
  const differs = ({ id = "", outcome }: StoredRun): boolean => outcomes.has(id) && outcomes.get(id) !== outcome;
  const { runs = [] } = schedule;
  if (!runs.some(differs)) return true;
  const changed = ({ outcome: _, ...run }: StoredRun, outcome: StoredRun["outcome"]): StoredRun => (outcome ? { ...run, outcome } : run);
  return updateSchedule(context, { ...schedule, runs: runs.map((run) => (differs(run) ? changed(run, outcomes.get(run.id!)) : run)) });
}

/** Reads the schedules in pages, since together they may exceed a member's heap. */
export async function* eachSchedule(context: RecipeContext, options: CallOptions): AsyncGenerator<ScheduleState, void, void> {
  const paged = { signal: options.signal, bytesMax: PAGE.bytes };
  for (let rest = keysUnder(ROOT); ;) {
    const { kvs, more } = await readKeys(context, readOf(rest, { limit: PAGE.keys, skipCount: true }), paged);
    yield* await inSlices(context.host, kvs.length, converted(kvs, stateIn));
    if (!more) return;
    rest = { ...rest, key: successor(kvs.at(-1)!.key) };
  }
}

/** Stores a schedule, also in a full store. @returns false if it was changed meanwhile */
export async function updateSchedule(context: RecipeContext, schedule: ScheduleState, options: CallOptions = {}): Promise<boolean> {
  const key = scheduleKey(schedule.name);
  // A full store lets a value of any size grow a little, but only in a transaction that also deletes. No schedule has this second key.
  const writes = [putOp(key, encodeSchedule(schedule)), deleteOp(oneKey(`${key}/stopped` as Bytes))];
  return (await commit(context, txnOf([modifiedAt(key, schedule.modRevision)], writes), options)).succeeded;
}

/** The group also keeps manual runs and those that are caught up from overlapping. */
export function messageOf({ name, queue, body, overlap }: ScheduleState, scheduledAt: number): Operation {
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

/** The value of a schedule's key. */
export function encodeSchedule(stored: StoredSchedule & { readonly name?: string; readonly modRevision?: number }): Bytes {
  const { name: _, modRevision: __, ...rest } = stored;
  return utf8Encode(JSON.stringify(rest));
}

/** Returns the key that stores a schedule. @throws QuorateError `badField` */
export function scheduleKey(name: string): Bytes {
  return prefixOf(KIND, name).slice(0, -1) as Bytes;
}
