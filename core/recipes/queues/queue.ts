/**
 * Queues: first in, first out within a priority. A message is delivered to one consumer at a time, and is deleted when that consumer
 * acknowledges it. Otherwise its receipt expires after the visibility timeout, and it is redelivered at its original position.
 *
 * Transactions move a message between states (queue-keys.ts) and compare what was read, so that only the first of several clients moves it.
 * Any client may therefore make due messages visible, and it cannot happen twice. Messages need no leases, only three small writes each.
 *
 * This file adds messages. queue-take.ts delivers them, queue-flight.ts acknowledges or returns them, and queue-state.ts inspects them.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { errBadField, errQueueFull } from "../../errors.ts";
import type { Operation, TxnResult } from "../../store/command.ts";
import type { CallOptions, OnceOptions, RecipeContext } from "../client-port.ts";
import { type DedupParts, deduplicate } from "../dedup.ts";
import { segmentOf } from "../names.ts";
import { afterEnqueue, prepareEnqueue } from "./queue-add.ts";
import { forgetBound, queueCapacity, whenAdding } from "./queue-bound.ts";
import { naming } from "./queue-gate.ts";
import { PRIORITY_DEFAULT, conditionKey } from "./queue-keys.ts";
import { DELAY_MS_MAX, checkSpan } from "./queue-settings.ts";
import { commit, withRetries } from "../retry.ts";
import { createdAt, foundAt, txnOf } from "../requests.ts";
import { aheadMs } from "../timestamps.ts";

/** The maximum number of messages that are added together. */
export const BATCH_MAX = 50;

export interface EnqueueOptions extends OnceOptions {
  /** Time before the delivery, in ms. Default: none. */
  delayMs?: number | undefined;
  /** Time of the delivery in ms since 1970, instead of `delayMs`. A past time means now. */
  atMs?: number | undefined;
  /** From 0, which is delivered first, to 9. Default 5. */
  priority?: number | undefined;
  /** Group of the message. Messages of a group are delivered in order, one at a time. */
  group?: string | undefined;
  /** Name of the message, for a queue condition of kind `has`. */
  itemName?: string | undefined;
}

/**
 * Adds messages, all or none.
 * @returns their IDs, in the order of the bodies
 * @throws QuorateError `badField`; `queueFull`
 */
export async function enqueue(
  context: RecipeContext,
  name: string,
  bodies: readonly Bytes[],
  options: EnqueueOptions = {},
): Promise<string[]> {
  const { idempotencyKey, signal, itemName, atMs } = options;
  if (bodies.length < 1 || bodies.length > BATCH_MAX) throw errBadField("body", `body: must have 1 to ${BATCH_MAX} messages`);
  const priority = checkPriority(options.priority);
  const delay = checkSpan(options.delayMs ?? 0, DELAY_MS_MAX, "delay");
  const [now, ahead] = [context.host.clockMs(), aheadMs(context.host)];
  const puts = bodies.map((body) => prepareEnqueue({ queue: name, body, delay, atMs, priority, group: options.group }, now, ahead));
  if (itemName !== undefined) segmentOf(itemName, "name");
  // The time identifies the request, because the remaining delay differs with each repetition.
  const request = [bodies, atMs === undefined ? delay : { atMs }, priority, options.group, itemName];
  return deduplicate(context, { kind: "queues", name, key: idempotencyKey, request, signal }, async (parts) =>
    idsAt(await putWithin(context, name, { puts, itemName, parts, signal, isOnce: idempotencyKey !== undefined }), bodies.length),
  );
}

export interface Putting extends CallOptions {
  /** One for each message. */
  readonly puts: readonly Operation[];
  readonly itemName?: string | undefined;
  readonly parts: DedupParts;
  /** Whether it is safe to retry when the outcome is unknown. */
  readonly isOnce: boolean;
}

/**
 * Adds messages if the maximum length of the queue allows it. @returns the revision, which becomes part of their keys @throws QuorateError
 * `queueFull`
 */
export function putWithin(context: RecipeContext, name: string, putting: Putting): Promise<number> {
  return whenAdding(context, name, () => putSerialized(context, name, putting), putting);
}

async function putSerialized(context: RecipeContext, name: string, putting: Putting): Promise<number> {
  const { puts, itemName, parts, isOnce, signal } = putting;
  // Saves a read after the write, and costs less than a range in it.
  const hasNoCondition: Operation = { op: "txn", ...txnOf([createdAt(conditionKey(name), 0)], []) };
  for (;;) {
    const capacity = await queueCapacity(context, name, { adding: puts.length, signal });
    if (capacity.free < puts.length) {
      // On a retry, the queue may be full because of the first attempt.
      const lookup = parts.reads.length === 0 ? undefined : await commit(context, txnOf([], parts.reads), { signal });
      const recorded = lookup && parts.recorded(foundAt(lookup, 0));
      if (recorded !== undefined) return recorded.revision;
      throw errQueueFull({ free: capacity.free, maxLength: capacity.maxLength, retryAfterMs: 1_000 });
    }
    const named = itemName === undefined ? undefined : await naming(context, name, itemName, puts[0]!, { signal });
    const request = txnOf(
      [...capacity.compare, ...(named?.compare ?? []), ...parts.compare],
      [hasNoCondition, ...puts, ...(named?.success ?? []), ...capacity.count, ...parts.record()],
      parts.reads,
    );
    const attempt = () => context.store.txn(request, { signal });
    const result = await (isOnce ? withRetries(context, attempt, { signal }) : attempt());
    if (result.succeeded) {
      if (!(result.responses[0] as TxnResult).succeeded) await afterEnqueue(context, name);
      return result.revision;
    }
    const recorded = parts.recorded(foundAt(result, 0));
    if (recorded !== undefined) return recorded.revision;
    forgetBound(context, name);
  }
}

/** The IDs that `append` has given to the messages of one transaction. */
export function idsAt(revision: number, count: number): string[] {
  const first = revision.toString().padStart(20, "0");
  return Array.from({ length: count }, (_, n) => (n === 0 ? first : `${first}.${n.toString().padStart(4, "0")}`));
}

function checkPriority(priority = PRIORITY_DEFAULT): number {
  if (!Number.isInteger(priority) || priority < 0 || priority > 9) throw errBadField("priority", "priority: must be from 0 to 9");
  return priority;
}
