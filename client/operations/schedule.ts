/** Schedules, which the store checks before it stores them, and runs. See core/recipes/queues/schedule.ts. */
import type { AsOf, CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { type RunScheduleOptions, type Schedule, checkSchedule, putSchedule as putHere } from "../../core/recipes/queues/schedule.ts";
import { act, actingStore, callOf } from "./operation.ts";
import { keyOrRequestId, requestId } from "./request-id.ts";

/**
 * Creates or replaces a schedule. Its next time is calculated by the server, and stays as long as `cron`, `everyMs` and `tz` do.
 * @returns the revision of its last change @throws QuorateError `badField`
 */
export async function putSchedule(context: RecipeContext, name: string, schedule: Schedule, options: CallOptions = {}): Promise<AsOf> {
  const store = actingStore(context);
  if (store === undefined) return putHere(context, name, schedule, options);
  checkSchedule(schedule);
  const { everyMs: every, cron, tz, queue, body, catchUp } = schedule;
  return store.call(
    callOf("PUT", schedulePath(name), "revision", { every, cron, tz, queue, body, catchUp }, requestId(context.host)),
    options.signal,
  );
}

/**
 * Sends the message of a schedule now, too. Without `idempotencyKey`, the client does not retry.
 * @throws QuorateError `keyAbsent`, `queueFull`
 */
export function runSchedule(context: RecipeContext, name: string, options: RunScheduleOptions = {}): Promise<AsOf> {
  return act("runSchedule", [context, name, options], (store) =>
    store.call(
      callOf("POST", `${schedulePath(name)}/run`, "revision", undefined, keyOrRequestId(context.host, options.idempotencyKey)),
      options.signal,
    ),
  );
}

function schedulePath(name: string): string {
  return `/v1/schedules/${segmentOf(name)}`;
}
