/** The steps that all producers share: puts, transactions, schedules and subscriptions. queue-bound.ts provides their comparisons. */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { errBadField, isQuorateError } from "../../errors.ts";
import type { Operation } from "../../store/command.ts";
import type { RecipeContext } from "../client-port.ts";
import { appendOp, oneKey, readOf } from "../requests.ts";
import { readKeys } from "../retry.ts";
import { isOpenNow } from "./queue-gate.ts";
import { PRIORITY_DEFAULT, conditionKey, delayedPrefix, queueKey, suffixOf, visiblePrefix } from "./queue-keys.ts";
import { DELAY_MS_MAX } from "./queue-settings.ts";

/** A message to add. Its delay and priority have been validated. */
interface NewMessage {
  readonly queue: string;
  readonly body: Bytes;
  /** Time before the delivery, in ms. */
  readonly delay?: number | undefined;
  /** Time of the delivery in ms since 1970, instead of `delay`. */
  readonly atMs?: number | undefined;
  readonly priority?: number | undefined;
  readonly group?: string | null | undefined;
  readonly scheduledAt?: number | undefined;
}

/**
 * Returns the operation that adds a message.
 * @param nowMs the store's time of day
 * @param aheadMs see `Host.aheadMs`; needed for a delay
 * @throws QuorateError `badField`
 */
export function prepareEnqueue(message: NewMessage, nowMs: number, aheadMs = 0): Extract<Operation, { op: "append" }> {
  const { queue, body, atMs, priority = PRIORITY_DEFAULT, group = null, scheduledAt } = message;
  const dueMs = dueTime(message, nowMs);
  const isTimeOfDay = atMs !== undefined && dueMs > nowMs;
  const statePrefix = dueMs <= nowMs ? visiblePrefix(priority) : delayedPrefix(isTimeOfDay ? dueMs : dueMs + aheadMs, priority);
  return appendOp(
    queueKey(queue, statePrefix),
    ascii(suffixOf({ putAt: Math.floor(scheduledAt ?? nowMs), scheduledAt, deliveries: 0, group }, isTimeOfDay)),
    body,
  );
}

/** Whether the place of a message in its group depends on the clock of whoever adds it. */
export function isOrderedByClock({ group, delay = 0 }: Pick<NewMessage, "group" | "delay">): boolean {
  return typeof group === "string" && delay > 0;
}

function dueTime({ delay = 0, atMs }: NewMessage, nowMs: number): number {
  if (atMs === undefined) return nowMs + delay;
  if (delay !== 0) throw errBadField("at", "at: cannot be combined with delay");
  if (!(atMs <= nowMs + DELAY_MS_MAX)) throw errBadField("at", `at: must be at most ${DELAY_MS_MAX / 86_400_000} days from now`);
  return atMs;
}

/**
 * Opens the condition of a queue if the new messages meet it. They are committed, so no error of the store may fail the request. Every
 * take checks it again.
 */
export async function afterEnqueue(context: RecipeContext, queue: string): Promise<void> {
  try {
    const { kvs } = await readKeys(context, readOf(oneKey(conditionKey(queue))));
    if (kvs[0] !== undefined) await isOpenNow(context, queue, kvs[0]);
  } catch (error) {
    if (!isQuorateError(error)) throw error;
  }
}
