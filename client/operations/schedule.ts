/** Schedules, which the server validates, stores and runs. See core/recipes/queues/schedule.ts. */
import type { AsOf, CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { type RunScheduleOptions, type Schedule, checkSchedule, putSchedule as putHere } from "../../core/recipes/queues/schedule.ts";
import * as local from "../recipes-here.ts";
import { runOperation, operationStore, callOf } from "./operation.ts";
import { keyOrRequestId, requestId } from "./request-id.ts";
import { type Target, pushServer } from "./target.ts";
import { formatDuration } from "../warnings.ts";

/**
 * Creates or replaces a schedule. The server calculates its next run, which is unchanged if `cron`, `everyMs` and `tz` are.
 * @param schedule with `target`, the target of its queue is declared too; `targetSecret` returns its secret
 * @returns the revision of its last change @throws QuorateError `badField`
 */
export async function putSchedule(
  context: RecipeContext,
  name: string,
  { target, ...schedule }: Schedule & { target?: Target | undefined },
  options: CallOptions = {},
): Promise<AsOf> {
  const store = target === undefined ? operationStore(context) : pushServer(context);
  if (store === undefined) return putHere(context, name, schedule, options);
  checkSchedule(schedule);
  const { everyMs: every, cron, tz, queue, body, catchUp } = schedule;
  return store.call(
    callOf(
      "PUT",
      schedulePath(name),
      "revision",
      { every: formatDuration(every, "every"), cron, tz, queue, body, catchUp, target },
      requestId(context.host),
    ),
    options.signal,
  );
}

/**
 * Sends a schedule's message now, in addition to its scheduled runs. Without `idempotencyKey`, the client does not retry.
 * @throws QuorateError `keyAbsent`, `queueFull`
 */
export function runSchedule(context: RecipeContext, name: string, options: RunScheduleOptions = {}): Promise<AsOf> {
  return runOperation("runSchedule", local.runSchedule, [context, name, options], (store) =>
    store.call(
      callOf("POST", `${schedulePath(name)}/run`, "revision", undefined, keyOrRequestId(context.host, options.idempotencyKey)),
      options.signal,
    ),
  );
}

function schedulePath(name: string): string {
  return `/v1/schedules/${segmentOf(name)}`;
}
