/** Schedules, which the server validates, stores and runs. See core/recipes/queues/schedule.ts. */
import type { AsOf, CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { type RunScheduleOptions, type Schedule, checkSchedule } from "../../core/recipes/queues/schedule.ts";
import { runOperation, serverOf } from "../operations/operation.ts";
import { callOf, unless } from "../wire/calls.ts";
import { alwaysRetried, retriedIfRecognized } from "../wire/request-id.ts";
import { type Target, checkTarget, pushServer, sendCommand } from "../push/target.ts";
import { withUnit } from "../../core/recipes/durations.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

/**
 * Creates or replaces a schedule. The server calculates its next run, which is unchanged if `cron`, `tz` and the interval are.
 * @param schedule with `target`, the target of its queue is declared too; `targetSecret` returns its secret
 * @returns the revision of its last change @throws QuorateError `badField`
 */
export async function putSchedule(
  context: RecipeContext,
  name: string,
  spec: Schedule & { target?: Target | undefined },
  options: CallOptions = {},
): Promise<AsOf> {
  refuseUnknown("schedules.put", options, ["signal"]);
  refuseUnknown("a schedule", spec, ["cron", "tz", "everyMs", "queue", "body", "catchUp", "overlap", "target"]);
  const { target, ...schedule } = spec;
  checkTarget(target);
  const store = target === undefined ? serverOf(context, "a schedule") : pushServer(context);
  checkSchedule(schedule);
  const { everyMs: every, cron, tz, queue, body, catchUp, overlap } = schedule;
  return store.call(
    callOf(
      "PUT",
      schedulePath(name),
      "revision",
      { every: withUnit(every), cron, tz, queue, body, catchUp, overlap, target },
      alwaysRetried(context.host),
    ),
    options.signal,
  );
}

/**
 * Sends a schedule's message now, in addition to its scheduled runs. Without `idempotencyKey`, the client does not retry.
 * @throws QuorateError `keyAbsent`, `queueFull`
 */
export async function runSchedule(context: RecipeContext, name: string, options: RunScheduleOptions = {}): Promise<AsOf> {
  refuseUnknown("schedules.run", options, ["idempotencyKey", "signal"]);
  return runOperation("runSchedule", [context, name, options], (store) =>
    store.call(
      callOf("POST", `${schedulePath(name)}/run`, "revision", undefined, retriedIfRecognized(context.host, options.idempotencyKey)),
      options.signal,
    ),
  );
}

/** A run of a schedule, and what has become of it. */
export interface ScheduleRun {
  /** Its scheduled time, in ms since 1970. */
  scheduledAt: number;
  /** When it was sent or left out. */
  at: number;
  /** ID of its message, as in dead letters and the attempts of a target; null if it was left out. */
  id: string | null;
  /**
   * `finished`: its message was acknowledged. `failed`: it became a dead letter, or its retry was deleted. `skipped`: it was left out, or
   * deleted while it was queued. `unknown`: for example, it was deleted while it ran.
   */
  outcome: "queued" | "running" | "retrying" | "finished" | "failed" | "skipped" | "missed" | "unknown";
}

/** A schedule with its recent runs. */
export interface ScheduleStatus extends Omit<Schedule, "everyMs"> {
  /** Name of the schedule. */
  name: string;
  /** Interval in ms. */
  every?: number;
  /** Whether it is paused. */
  paused: boolean;
  /** When it runs next, in ms since 1970; null if it is paused or the time is not known yet. */
  next: number | null;
  /** The last 10 runs, scheduled or manual, newest first. */
  runs: ScheduleRun[];
  /** Why it has stopped, or its runs or its target fail; null if they work. */
  problem: string | null;
  /** User whose permissions it runs with, if authentication is on. */
  by?: string;
}

/**
 * Reads a schedule with the outcomes of its recent runs.
 * @returns null if it does not exist
 */
export async function scheduleStatus(context: RecipeContext, name: string, options: CallOptions = {}): Promise<ScheduleStatus | null> {
  refuseUnknown("schedules.status", options, ["signal"]);
  const call = callOf<ScheduleStatus>("GET", schedulePath(name), "catchUp");
  return unless("keyAbsent", pushServer(context).call(call, options.signal), null);
}

/** Reads the status of all schedules that the caller may read. */
export async function listScheduleStatuses(context: RecipeContext, options: CallOptions = {}): Promise<ScheduleStatus[]> {
  refuseUnknown("listScheduleStatuses", options, ["signal"]);
  return pushServer(context).call(callOf<ScheduleStatus[]>("GET", "/v1/schedules", "map"), options.signal);
}

/**
 * Pauses a schedule. Declaring it again does not resume it.
 * @throws QuorateError `keyAbsent`
 */
export async function pauseSchedule(context: RecipeContext, name: string, options: CallOptions = {}): Promise<void> {
  refuseUnknown("schedules.pause", options, ["signal"]);
  return sendCommand(context, "POST", `${schedulePath(name)}/pause`, options);
}

/**
 * Resumes a schedule. Runs that were due during the pause are listed as missed.
 * @throws QuorateError `keyAbsent`
 */
export async function resumeSchedule(context: RecipeContext, name: string, options: CallOptions = {}): Promise<void> {
  refuseUnknown("schedules.resume", options, ["signal"]);
  return sendCommand(context, "POST", `${schedulePath(name)}/resume`, options);
}

function schedulePath(name: string): string {
  return `/v1/schedules/${segmentOf(name)}`;
}
