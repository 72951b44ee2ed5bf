/** Operations for schedules: see core/recipes/queues/schedule.ts. */
import * as z from "zod";
import { EMPTY } from "../../../../bytes/bytes.ts";
import { errBadField, errAbsent, errPermissionDenied, isQuorateError } from "../../../../errors.ts";
import {
  type Schedule,
  type ScheduleState,
  checkSchedule,
  deleteSchedule,
  putSchedule,
  readSchedule,
  recordManualRun,
  scheduleKey,
  sendManualRun,
  setSchedulePaused,
  stateIn,
} from "../../../../recipes/queues/schedule.ts";
import { declaredAt } from "../../../../recipes/declare.ts";
import { prefixOf } from "../../../../recipes/names.ts";
import { CRON_CHARS_MAX } from "../../../../recipes/queues/schedule-times.ts";
import { keysUnder, putOp, rangeOp, readOf, txnOf } from "../../../../recipes/requests.ts";
import { targetKeys } from "../../../../recipes/push/target-keys.ts";
import { commit } from "../../../../recipes/retry.ts";
import { objectIn } from "../../../../recipes/stored.ts";
import type { StoreView } from "../../../../store/store-view.ts";
import { readKey } from "../../../../replica/read-keys.ts";
import { idempotencyKey } from "../../framework/conditions.ts";
import { durationField, nameParam } from "../../framework/fields.ts";
import type { Caller } from "../../../../access/caller.ts";
import { SCHEDULES, messagesOf } from "../../../../access/schedule-author.ts";
import { keysIn, readableParts } from "../../framework/readable-keys.ts";
import { lazyKeys } from "../../framework/lazy-lists.ts";
import { LazyList, lazyJson } from "../../framework/long-json.ts";
import { type Call, operation } from "../../framework/operation.ts";
import { empty, etagOf, json } from "../../framework/reply.ts";
import type { V1Services } from "../../framework/services.ts";
import { scheduleRead } from "../../../../local-store/scheduled-reads.ts";
import type { ApiReply } from "../../../http/exchange.ts";
import { guardedRootContext } from "../../framework/guard-checks.ts";
import { areJobsPaused } from "../../../../leader/restore-keys.ts";
import { RUN_OUTCOMES, problemOfSchedule, readOutcome } from "../../../../leader/schedule-state.ts";
import { changeRuns, mayWriteAsRoot } from "./listed-runs.ts";
import { planTargetOf, targetIn } from "./target-fields.ts";
import { GROUPS } from "../operation-groups.ts";

const params = z.object({ name: nameParam });
const PATH = "/v1/schedules/{name}";

const scheduleIn = z.strictObject({
  cron: z
    .string()
    .max(CRON_CHARS_MAX)
    .optional()
    .describe("Cron expression of five fields, of six with the seconds first, or of AWS EventBridge. It may begin with `CRON_TZ=ZONE`."),
  every: durationField.optional().describe("Interval, instead of `cron`. At least 1s."),
  tz: z.string().optional().describe("Time zone of the cron expression, in full, such as `Europe/Berlin`. Default: UTC."),
  queue: nameParam.describe("Queue that gets the messages."),
  body: z.string().default("").describe("Content of each message."),
  catchUp: z
    .enum(["none", "one", "all"])
    .default("one")
    .describe(
      "What to do after an outage, or when a stopped schedule is set again: send nothing, one message, or one for each missed time.",
    ),
  overlap: z.enum(["allow", "skip"]).optional().describe("`skip` leaves out a run while the previous one is unfinished. Default: `allow`."),
  target: targetIn.optional().describe("Sets the target of the queue in the same transaction. Without it, the queue keeps its target."),
});

const runOut = z.object({
  scheduledAt: z.int().describe("In milliseconds since 1970."),
  at: z.int().describe("When it was sent or left out."),
  id: z.string().nullable().describe("ID of its message, as in dead letters and the attempts of a target; null if it was left out."),
  outcome: z
    .enum(RUN_OUTCOMES)
    .describe(
      "`finished`: its message was acknowledged. `skipped`: it was left out, or deleted while it was queued. `failed`: it became a dead letter and was not retried, its retry was deleted, or its job failed after the acknowledgement.",
    ),
});

const scheduleOut = z.object({
  name: z.string(),
  cron: z.string().optional(),
  every: z.number().optional().describe("In milliseconds."),
  tz: z.string().optional(),
  queue: z.string(),
  body: z.string(),
  catchUp: z.enum(["none", "one", "all"]),
  overlap: z.enum(["allow", "skip"]),
  paused: z.boolean(),
  next: z.int().nullable().describe("In milliseconds since 1970, by the store's clock; null if it is paused or the time is not known yet."),
  last: z.int().nullable().describe("When it last sent a message, in milliseconds since 1970; null if no run is known."),
  runs: z.array(runOut).describe("The last 10 runs, scheduled or manual, newest first."),
  problem: z.string().nullable().describe("Why it has stopped, or its runs or its target fail; null if they work."),
  by: z.string().optional().describe("User whose permissions it runs with, if authentication is on."),
});

function toJson({ services, member }: Pick<Call, "services" | "member">, state: ScheduleState): z.infer<typeof scheduleOut> {
  const { everyMs, nextAtMs, overlap = "allow", paused = false, runs = [], modRevision: _, token: __, ...rest } = state;
  return {
    ...rest,
    ...(everyMs !== undefined && { every: everyMs }),
    overlap,
    paused,
    next: nextAtMs === null || paused || areJobsPaused(services.member.store) ? null : Math.round(nextAtMs),
    last: runs.length > 0 ? (runs.find(({ id }) => id !== undefined)?.at ?? null) : lastRunOf(services.member.store, state),
    runs: runs.map((run) => ({
      scheduledAt: run.scheduledAt,
      at: run.at,
      id: run.id ?? null,
      outcome: readOutcome(services, state.queue, run),
    })),
    problem: problemOfSchedule(services, state, () => mayReadTarget(member.store, state.queue)),
  };
}

function mayReadTarget(store: StoreView, queue: string): boolean {
  try {
    store.range(readOf(targetKeys(queue), { countOnly: true }));
    return true;
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    return false;
  }
}

/**
 * For runs of releases before 0.4, which stored none. A run writes the next time, so the last change was a run if one was due before it.
 */
function lastRunOf(store: StoreView, { name, modRevision, problem, paused, nextAtMs }: ScheduleState): number | null {
  if (problem !== null || paused || modRevision - 1 < Math.max(1, store.compactedRevision)) return null;
  const before = readKey(store, scheduleKey(name), { revision: modRevision - 1 });
  const previous = before && objectIn(before.value);
  const due = previous?.["paused"] === true ? undefined : previous?.["nextAtMs"];
  const { time } = store.origin(modRevision);
  return typeof due === "number" && due <= time && due !== nextAtMs ? time : null;
}

/** @returns null if its last time has passed @throws QuorateError badField, with the message of the cron parser */
function firstRunOf(schedule: Schedule, { host, nextTick }: V1Services): number | null {
  try {
    const atMs = nextTick(schedule, Math.ceil(host.clockMs()));
    if (atMs !== null || nextTick(schedule, 0) !== null) return atMs;
  } catch (error) {
    const { message } = error as Error;
    const field = schedule.tz !== undefined && /time ?zone/i.test(message) ? "tz" : "cron";
    throw errBadField(field, `${field}: ${message}`);
  }
  throw errBadField("cron", "cron: no date matches this expression");
}

/** Refuses a schedule that could never run, before it replaces one that does. @throws QuorateError permissionDenied */
async function checkQueueAccess(author: string, { scope }: Caller, queue: string, { member }: V1Services): Promise<void> {
  const messages = messagesOf(queue);
  const mayPut = (): boolean => member.store.auth.permits(author, "append", messages) && scope?.permits("append", messages) !== false;
  if (mayPut()) return;
  await member.readBarrier(); // the role may just have been granted
  if (!mayPut()) throw errPermissionDenied();
}

/** Otherwise the first run is left to the leader, which stops a schedule that cannot run, and says why. */
function mayRun({ queue }: Schedule, author: string | undefined, { member }: V1Services): boolean {
  return author === undefined || member.store.auth.permits(author, "write", keysUnder(prefixOf("queues", queue)));
}

const put = operation("PUT", PATH, () => ({
  group: GROUPS.schedules,
  summary: "Sets a schedule, which adds messages to a queue at set times.",
  description:
    "Setting the same schedule again changes nothing. A pause is kept. Its next time stays as long as `cron`, `every` and `tz` do. The caller must be allowed to put messages to the queue.",
  params,
  body: scheduleIn,
  replies: { 200: { description: "The schedule is stored.", schema: z.object({ revision: z.int() }) } },
  handle: async (call) => {
    const { caller, context, services, signal } = call;
    const { every, target, ...rest } = call.body;
    const schedule = { ...rest, everyMs: every };
    checkSchedule(schedule);
    const firstRunMs = firstRunOf(schedule, services);
    const { user, tokenId, derivation } = caller;
    const author = (services.member.store.auth.enabled && user) || undefined;
    if (author !== undefined) await checkQueueAccess(author, caller, schedule.queue, services);
    const beside = target && (() => planTargetOf(call, schedule.queue, target));
    const firstAtMs = mayRun(schedule, author, services) ? firstRunMs : null;
    const { revision } = await putSchedule(context, call.params.name, schedule, { author, tokenId, derivation, firstAtMs, beside, signal });
    return json(200, { revision });
  },
  replay: (_, recorded) => json(200, { revision: declaredAt(recorded) }),
}));

const read = operation("GET", PATH, () => ({
  group: GROUPS.schedules,
  summary: "Returns a schedule with its next time and its recent runs.",
  params,
  replies: { 200: { description: "The current state.", schema: scheduleOut } },
  handle: async ({ params: { name }, context, member, services, signal }) => {
    const found = await readSchedule(context, name, { signal });
    if (found === undefined) throw errAbsent(`the schedule ${JSON.stringify(name)}`, { name });
    const headers = { etag: etagOf(found.modRevision), "cache-control": "no-cache" };
    return json(200, toJson({ services, member }, found), undefined, headers);
  },
}));

const list = operation("GET", "/v1/schedules", () => ({
  group: GROUPS.schedules,
  summary: "Returns the schedules that the caller may read.",
  replies: { 200: { description: "The schedules.", schema: z.array(scheduleOut) } },
  handle: async (call) => {
    const { request, member, services } = call;
    const parts = await readableParts(call, SCHEDULES);
    const read = () => lazyKeys(member.store, rangeOp(SCHEDULES)).kvs;
    const all = await (parts[0] === SCHEDULES ? scheduleRead(services, { read }) : keysIn(call, parts));
    // The caller may read these keys, and a long reply must not be aborted because its token expires.
    const list = new LazyList(
      all,
      (kv) => toJson(call, stateIn(kv)),
      ({ value }) => value.length,
    );
    return lazyJson({ request, services }, list);
  },
}));

const run = operation("POST", `${PATH}/run`, () => ({
  group: GROUPS.schedules,
  repeat: "note",
  summary: "Sends the message of a schedule now.",
  params,
  headers: z.object({ "idempotency-key": idempotencyKey }),
  replies: { 201: { description: "The message is in the queue.", schema: z.object({ revision: z.int() }) } },
  handle: async (call) => {
    const { headers, context, services, signal } = call;
    const { name } = call.params;
    const before = services.member.store.revision;
    const sent = await sendManualRun(context, name, { idempotencyKey: headers["idempotency-key"], signal });
    const { revision } = sent;
    const isRepeat = revision <= before;
    if (!isRepeat) await changeRuns(call, name, (root, found) => recordManualRun(root, found, sent));
    return json(201, { revision }, revision);
  },
  replay: (_, { revision }) => json(201, { revision }, revision),
}));

/** A write by the caller would make it the author. So the caller only proves that it may write, with a branch that never runs. */
async function changePause(call: Call<{ readonly name: string }>, isPaused: boolean): Promise<ApiReply> {
  const { context, services, signal } = call;
  const { name } = call.params;
  await commit(context, txnOf([], [], [putOp(scheduleKey(name), EMPTY)]), { signal });
  const root = await guardedRootContext(call);
  for (;;) {
    const found = await readSchedule(context, name, { signal });
    if (found === undefined) throw errAbsent(`the schedule ${JSON.stringify(name)}`, { name });
    if (await setSchedulePaused(mayWriteAsRoot(services, found) ? root : context, found, isPaused)) return empty(204);
  }
}

const pause = operation("POST", `${PATH}/pause`, () => ({
  group: GROUPS.schedules,
  summary: "Pauses a schedule. Setting it again does not resume it.",
  params,
  replies: { 204: { description: "The schedule is paused." } },
  handle: (call) => changePause(call, true),
}));

const resume = operation("POST", `${PATH}/resume`, () => ({
  group: GROUPS.schedules,
  summary: "Resumes a schedule. Runs that were due during the pause are listed as missed.",
  params,
  replies: { 204: { description: "The schedule is not paused." } },
  handle: (call) => changePause(call, false),
}));

const remove = operation("DELETE", PATH, () => ({
  group: GROUPS.schedules,
  summary: "Deletes a schedule.",
  params,
  replies: { 204: { description: "The schedule is deleted." } },
  handle: async ({ params: { name }, context }) => {
    await deleteSchedule(context, name);
    return empty(204);
  },
  replay: () => empty(204),
}));

export const scheduleOperations = [put, read, list, run, pause, resume, remove] as const;
