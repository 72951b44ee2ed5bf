/**
 * Schedules: messages that are added to a queue at given times. Any member that finds a schedule due may send its messages. One transaction
 * adds the messages, sets the next time, and compares the schedule with what was read, so that each message is added only once, whichever
 * member leads.
 *
 *     /quorate/schedules/<name>
 */
import { type Bytes, successor } from "../bytes/bytes.ts";
import { utf8Encode } from "../bytes/utf8.ts";
import { type ErrorCode, type QuorateError, errBadField, errKeyAbsent, isQuorateError } from "../errors.ts";
import type { KeyValue } from "../store/command.ts";
import type { AsOf, CallOptions, OnceOptions, ReadOptions, RecipeContext } from "./client-port.ts";
import { once } from "./dedup.ts";
import { nameOfKey, prefixOf, segmentOf } from "./names.ts";
import { forgetBound, roomIn, whenAdding } from "./queue-bound.ts";
import { PRIORITY_DEFAULT, queueKey, suffixOf } from "./queue-keys.ts";
import { putWithin } from "./queue.ts";
import { commit, readKeys } from "./repeat.ts";
import { appendOp, deleteOp, keysUnder, modifiedAt, oneKey, putOp, readOf, txnOf } from "./requests.ts";
import { converted, inSlices } from "./slices.ts";
import { objectIn } from "./stored.ts";

const KIND = "schedules";
const ROOT = "/quorate/schedules/" as Bytes;
/** Maximum number of messages that one transaction adds. */
const TICKS_MAX = 50;
/** If the queue is full, it is checked again after this time. */
const FULL_MS = 1_000;
/** A message that is late by no more than this was not missed. */
const ON_TIME_MS = 60_000;
/** Schedules that are read at once to find those that are due. */
const PAGE = { keys: 1_000, bytes: 1024 * 1024 };
const EVERY_MS_MIN = 1_000;
/** Errors that do not go away by themselves. */
const STOPPING: ReadonlySet<string> = new Set<ErrorCode>(["permissionDenied", "unauthenticated", "invalidArgument"]);

export interface Schedule {
  /** Cron expression of 5 fields, or of 6 that begin with seconds. Give either this or `everyMs`. */
  readonly cron?: string | undefined;
  /** Interval in ms, at least 1000. */
  readonly everyMs?: number | undefined;
  /** Time zone, such as `Europe/Berlin`. Default: UTC. */
  readonly tz?: string | undefined;
  /** Name of the queue. */
  readonly queue: string;
  /** Body of each message. */
  readonly body: string;
  /** How many messages to send for times without a server: none, one, or all that were missed. */
  readonly catchUp: "none" | "one" | "all";
}

export interface ScheduleState extends Schedule {
  readonly name: string;
  /** When the next message is due; null if not yet known. It is a time of the store's clock. */
  readonly nextAtMs: number | null;
  /** Why the schedule cannot run; null if it can. */
  readonly problem: string | null;
  /** User with whose rights it runs. Missing if it was written while authentication was off. */
  readonly by?: string | undefined;
  readonly modRevision: number;
}

interface Kept extends Schedule {
  readonly nextAtMs: number | null;
  readonly problem: string | null;
  readonly by?: string | undefined;
}

/** When a schedule is due next after a time. @throws Error that says what is wrong */
export type NextTick = (schedule: Schedule, afterMs: number) => number | null;

/** Creates or replaces a schedule. Its next time is calculated by the server. @throws QuorateError `badField` */
export async function putSchedule(context: RecipeContext, name: string, schedule: Schedule, options: CallOptions = {}): Promise<AsOf> {
  checkSchedule(schedule);
  const value = encode({ ...schedule, nextAtMs: null, problem: null });
  return commit(context, txnOf([], [putOp(scheduleKey(name), value)]), options);
}

/** Checks all but the times of a cron expression. @throws QuorateError `badField` */
export function checkSchedule({ cron, everyMs, queue }: Schedule): void {
  if ((cron === undefined) === (everyMs === undefined)) throw errBadField("cron", "cron: set either cron or every, but not both");
  if (everyMs !== undefined && !(everyMs >= EVERY_MS_MIN)) throw errBadField("every", "every: must be at least 1s");
  segmentOf(queue, "queue");
}

/** Reads a schedule. @returns undefined if it does not exist */
export async function readSchedule(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<ScheduleState | undefined> {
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
  await commit(context, txnOf([], [deleteOp(oneKey(scheduleKey(name)))]));
}

export type RunScheduleOptions = OnceOptions;

/**
 * Sends the message of a schedule now, too. Without `idempotencyKey`, the client does not retry.
 * @throws QuorateError `keyAbsent`, `queueFull`
 */
export async function runSchedule(
  context: RecipeContext,
  name: string,
  { idempotencyKey, signal }: RunScheduleOptions = {},
): Promise<AsOf> {
  const schedule = await readSchedule(context, name, { signal });
  if (schedule === undefined) throw errKeyAbsent({ name });
  const message = messageOf(context, schedule);
  return once(context, { kind: KIND, name, key: idempotencyKey, request: [], signal }, async (parts) => ({
    revision: await putWithin(context, schedule.queue, { puts: [message], parts, signal, isOnce: idempotencyKey !== undefined }),
  }));
}

export interface FireOptions extends CallOptions {
  /**
   * The context for running a schedule, with the rights of its author. Default: the same for all. @throws QuorateError if it may not run
   */
  readonly contextOf?: ((schedule: ScheduleState) => RecipeContext) | undefined;
  /** Called for a schedule that may not run. It is stopped until it is written again. */
  readonly onRefused?: ((schedule: ScheduleState, error: QuorateError) => void) | undefined;
}

/**
 * Sends the due messages of all schedules. Each is sent only once, even if several members do this at the same time.
 * @returns when the next message is due; null if there is none
 */
export async function fireSchedules(context: RecipeContext, nextTick: NextTick, options: FireOptions = {}): Promise<number | null> {
  let next: number | null = null;
  for await (const schedule of eachSchedule(context, options)) {
    const at = await fireOrStop(context, schedule, nextTick, options);
    if (at !== null && (next === null || at < next)) next = at;
  }
  return next;
}

/** Reads them in pages, since all together may be more than the heap of a member holds. */
async function* eachSchedule(context: RecipeContext, options: CallOptions): AsyncGenerator<ScheduleState, void, void> {
  const paged = { signal: options.signal, bytesMax: PAGE.bytes };
  for (let rest = keysUnder(ROOT); ;) {
    const { kvs, more } = await readKeys(context, readOf(rest, { limit: PAGE.keys }), paged);
    yield* await inSlices(context.host, kvs.length, converted(kvs, stateIn));
    if (!more) return;
    rest = { ...rest, key: successor(kvs.at(-1)!.key) };
  }
}

/** Runs a schedule. One that cannot run stops with the reason, so that it does not hold up the others. */
async function fireOrStop(
  context: RecipeContext,
  schedule: ScheduleState,
  nextTick: NextTick,
  options: FireOptions,
): Promise<number | null> {
  if (schedule.problem !== null) return null;
  try {
    const own = options.contextOf?.(schedule) ?? context;
    if (schedule.nextAtMs !== null && schedule.nextAtMs > own.host.clockMs()) return schedule.nextAtMs;
    return await whenAdding(own, schedule.queue, () => fire(own, schedule, nextTick, options), { ...options, isUrgent: true });
  } catch (error) {
    if (!isQuorateError(error) || !STOPPING.has(error.code)) throw error;
    const { name, modRevision, ...kept } = schedule;
    const isRight = error.code === "permissionDenied" && schedule.by !== undefined;
    const problem = isRight
      ? `${schedule.by} no longer has the rights to run it, or never had: it needs the queue ${schedule.queue}`
      : error.message;
    const stopped = putOp(scheduleKey(name), encode({ ...kept, problem }));
    const request = txnOf([modifiedAt(scheduleKey(name), modRevision)], [stopped]);
    const { succeeded } = await commit(context, request, options);
    if (!succeeded) return context.host.clockMs(); // it was changed meanwhile, perhaps to one that can run
    options.onRefused?.(schedule, error);
    return null;
  }
}

async function fire(context: RecipeContext, schedule: ScheduleState, nextTick: NextTick, options: CallOptions): Promise<number | null> {
  const { name, modRevision, ...rest } = schedule;
  const now = context.host.clockMs();
  const room = await roomIn(context, rest.queue, options);
  if (rest.nextAtMs !== null && room.free < 1) return now + FULL_MS;
  let kept: Kept;
  let ticks: number[] = [];
  try {
    ({ kept, ticks } = due(rest, now, nextTick, Math.min(room.free, TICKS_MAX)));
  } catch (error) {
    kept = { ...rest, problem: (error as Error).message };
  }
  const messages = ticks.map(() => messageOf(context, schedule));
  const compare = [modifiedAt(scheduleKey(name), modRevision), ...(ticks.length === 0 ? [] : room.compare)];
  const request = txnOf(compare, [putOp(scheduleKey(name), encode(kept)), ...messages, ...(ticks.length === 0 ? [] : room.count)]);
  const { succeeded } = await commit(context, request, options);
  if (succeeded) return kept.problem === null ? kept.nextAtMs : null;
  // Another member was faster, the response of this attempt was lost, or the maximum length of the queue has changed. The next check will
  // tell.
  forgetBound(context, rest.queue);
  return now;
}

/**
 * Returns the messages that are due, at most `most`, and the new state of the schedule. Each time is calculated from the previous one, so
 * that a delay does not shift later ones. Those older than `ON_TIME_MS` count as missed.
 */
function due(kept: Kept, now: number, nextTick: NextTick, most: number): { kept: Kept; ticks: number[] } {
  if (kept.nextAtMs === null) return { kept: { ...kept, nextAtMs: nextTick(kept, now) }, ticks: [] };
  let at: number | null = kept.nextAtMs;
  const ticks: number[] = [];
  const missedBefore = now - ON_TIME_MS;
  if (at < missedBefore && kept.catchUp !== "all") {
    if (kept.catchUp === "one") ticks.push(at);
    const { everyMs } = kept;
    at = everyMs === undefined ? nextTick(kept, missedBefore) : at + Math.ceil((missedBefore - at) / everyMs) * everyMs;
  }
  while (at !== null && at <= now && ticks.length < most) {
    ticks.push(at);
    at = nextTick(kept, at);
  }
  return { kept: { ...kept, nextAtMs: at }, ticks };
}

function messageOf(context: RecipeContext, { queue, body }: Schedule) {
  const suffix = suffixOf({ putAt: Math.floor(context.host.clockMs()), deliveries: 0, group: null }) as Bytes;
  return appendOp(queueKey(queue, `i/${PRIORITY_DEFAULT}/`), suffix, utf8Encode(body));
}

/** The schedule in a key. */
export function stateIn({ key, value, modRevision }: KeyValue): ScheduleState {
  const name = nameOfKey(KIND, key) ?? "";
  const kept = objectIn(value) as Kept | undefined;
  const isSchedule = typeof kept?.queue === "string" && typeof kept.body === "string" && scheduleKey(name) === key;
  if (isSchedule) return { ...kept, name, modRevision };
  const nothing = { queue: "", body: "", catchUp: "none", nextAtMs: null } as const;
  return { ...nothing, problem: "written by another program", name, modRevision };
}

function encode(kept: Kept & { readonly name?: string; readonly modRevision?: number }): Bytes {
  const { name: _, modRevision: __, ...rest } = kept;
  return utf8Encode(JSON.stringify(rest));
}

/** @throws QuorateError `badField` */
export function scheduleKey(name: string): Bytes {
  return prefixOf(KIND, name).slice(0, -1) as Bytes;
}
