/**
 * Runs a transaction of the v1 API as one transaction of the store. It adds what the store does not know: the conditions of the headers,
 * leases for `ttl`, the maximum length and condition of the queues that get messages, and the retention of the topics that get events.
 *
 *     if (headers) { if (compare) { if (queues and topics are as planned) success } else failure }
 *
 * Levels that a request does not need are left out.
 */
import { errQueueFull, isReason } from "../../../errors.ts";
import { type Eventually, andThen } from "../../../flow/eventually.ts";
import type { AsOf, RecipeContext } from "../../../recipes/client-port.ts";
import { type QueueCapacity, forgetBound, queueCapacity, whenAdding } from "../../../recipes/queues/queue-bound.ts";
import { afterEnqueue, isOrderedByClock, prepareEnqueue } from "../../../recipes/queues/queue-add.ts";
import { conditionKey } from "../../../recipes/queues/queue-keys.ts";
import { type EventPlan, forgetRetention, planEvent, trimEvents } from "../../../recipes/queues/topic.ts";
import { forgetSharedLease, sharedLeaseId } from "../../../recipes/session/shared-lease.ts";
import { oneKey, readOf, txnOf } from "../../../recipes/requests.ts";
import type { Compare, Operation, TxnRequest, TxnResult } from "../../../store/command.ts";
import { FEW_KEYS } from "../../../store/mvcc/read-budget.ts";
import { isReadOnly, operationsIn } from "../../../store/mvcc/transaction.ts";
import { hasRanges } from "../../../store/mvcc/txn-cost.ts";
import type { Conditions } from "./conditions.ts";
import type { Call } from "./operation.ts";
import { hasTtl, withLeases } from "./txn-leases.ts";
import { eventOf, isAddition, messageOf } from "./wire.ts";
import { aheadMs } from "../../../recipes/timestamps.ts";

type TxnCall = Pick<Call, "store" | "context" | "services" | "signal">;

export interface RunOptions {
  readonly serializable?: boolean;
  readonly session?: Call["once"];
  /** Those of the headers. */
  readonly conditions?: Conditions | undefined;
}

/** Whether `runTxn` makes other requests to the store before it proposes the transaction. */
export function needsPreparation(request: TxnRequest): boolean {
  return request.success.some(isAddition);
}

/**
 * Runs a transaction. Its branches may have more responses than operations, and long lists of keys stay lazy.
 * @throws QuorateError `queueFull`; the error of a condition that is not met
 */
export function runTxn(call: TxnCall, request: TxnRequest, options: RunOptions): Eventually<TxnResult & AsOf> {
  // A message is only acknowledged together with `success`, because `failure` means that its effect did not happen.
  const beside = options.conditions?.beside ?? [];
  const whole = beside.length === 0 ? request : { ...request, success: [...request.success, ...beside] };
  return request.success.some(isAddition) ? runWithMessages(call, whole, options) : submit(call, whole, options);
}

/** The conditions are a level of their own, so that a failed guard is an error and does not run `failure`. */
function submit(call: TxnCall, given: TxnRequest, { conditions, serializable = false, session }: RunOptions): Eventually<TxnResult & AsOf> {
  const request = hasTtl(given) ? withLeases(call, given) : given;
  // Only a read of many keys can be cancelled to any effect: a proposed write completes anyway.
  const isLongRead = isReadOnly(request) && (hasRanges(request) || operationsIn(request) > FEW_KEYS);
  const options = { signal: isLongRead ? call.signal : undefined, serializable, session, leavesLazy: true };
  if (conditions === undefined || conditions.compares.length === 0) return call.store.transact(request, options);
  const around = txnOf(conditions.compares, [{ op: "txn", ...request }], conditions.failureReads);
  return andThen(call.store.transact(around, options), ({ succeeded, responses, revision }) => {
    if (!succeeded) throw conditions.errorFor(responses);
    return { ...(responses[0] as TxnResult), revision };
  });
}

async function runWithMessages(call: TxnCall, request: TxnRequest, options: RunOptions): Promise<TxnResult & AsOf> {
  const { context, services, signal } = call;
  const messages = request.success.flatMap((one) => messageOf(one) ?? []);
  // The clock of a follower is behind the leader's, but never behind a command that it has applied.
  if (services.member.forwarding?.isFollower() === true && messages.some(isOrderedByClock)) await services.member.readBarrier();
  const counts = new Map<string, number>();
  for (const { queue } of messages) counts.set(queue, (counts.get(queue) ?? 0) + 1);
  // Sorted, so that two transactions never wait for each other's queue.
  const queues = [...counts.keys()].sort();
  const holding = (at: number): Promise<TxnResult & AsOf> =>
    at === queues.length ? runWithin(call, request, counts, options) : whenAdding(context, queues[at]!, () => holding(at + 1), { signal });
  const result = await holding(0);
  if (result.succeeded) for (const queue of queues) if (hasCondition(call, queue)) await afterEnqueue(recipeContext(call), queue);
  return result;
}

/**
 * Repeats the transaction until no queue or topic has changed since it was planned. Each attempt has a session of its own, so a repeated
 * request passes through the same attempts, and gets the result of the last one.
 * @param counts number of new messages, by queue
 */
async function runWithin(
  call: TxnCall,
  request: TxnRequest,
  counts: ReadonlyMap<string, number>,
  { session: first, conditions }: RunOptions,
): Promise<TxnResult & AsOf> {
  const { context, store, services, signal } = call;
  let mayRegrant = true;
  for (let attempt = 0; ; attempt++) {
    const session = first && attempt > 0 ? { ...first, client: `${first.client}+${attempt}` } : first;
    const rooms: QueueCapacity[] = [];
    let full: QueueCapacity | undefined;
    for (const [queue, count] of counts) {
      const room = await queueCapacity(context, queue, { adding: count, signal });
      rooms.push(room);
      if (room.free < count) full ??= room;
    }
    if (full !== undefined) {
      const { succeeded } = await store.txn(txnOf([...(conditions?.compares ?? []), ...request.compare], []), { signal });
      // On a retry, the queue may be full because of the first delivery.
      const isRepeat = session !== undefined && services.member.store.recorded?.(session) !== undefined;
      if (succeeded && !isRepeat) throw errQueueFull({ free: full.free, maxLength: full.maxLength, retryAfterMs: 1_000 });
    }
    const events: (EventPlan & { readonly topic: string })[] = [];
    const writes: Operation[] = [];
    const [nowMs, ahead] = [context.host.clockMs(), aheadMs(context.host)];
    for (const one of request.success) {
      const [message, event] = [messageOf(one), eventOf(one)];
      if (event === undefined) writes.push(message === undefined ? one : prepareEnqueue(message, nowMs, ahead));
      else {
        const plan = await planEvent(context, event.topic, event.value, { signal });
        events.push({ ...plan, topic: event.topic });
        writes.push(plan.append(await sharedLeaseId(context, plan.leases, { signal })));
      }
    }
    writes.push(...rooms.flatMap(({ count }) => count));
    const adding = txnOf(full === undefined ? [...rooms, ...events].flatMap(({ compare }) => compare) : [never(full)], writes);
    try {
      const result = await submit(call, { ...request, success: [{ op: "txn", ...adding }] }, { session, conditions });
      if (!result.succeeded) return result;
      const added = result.responses[0] as TxnResult;
      if (added.succeeded) {
        for (const { topic, maxCount } of events) if (maxCount !== null) await trimEvents(recipeContext(call), topic, maxCount);
        return { ...added, revision: result.revision };
      }
    } catch (error) {
      // A client may have revoked the lease of an event. If the error recurs, it is about a lease of the request.
      if (!isReason(error, "leaseNotFound") || events.length === 0 || !mayRegrant) throw error;
      mayRegrant = false;
      for (const { leases } of events) forgetSharedLease(context, leases);
    }
    for (const queue of counts.keys()) forgetBound(context, queue);
    for (const { topic } of events) forgetRetention(context, topic);
  }
}

/** For the steps that follow the transaction. They make writes that the caller's own transaction may not have. */
const recipeContext = ({ context, store }: TxnCall): RecipeContext => ({ ...context, store: store.forRecipe() });

/** A comparison that always fails, on a key that the caller may read. No key has a version below 0. */
function never({ compare }: QueueCapacity): Compare {
  return { ...compare[0]!, target: "version", operator: "less", value: 0 };
}

/** Reads locally, which saves a read barrier for queues without a condition. */
function hasCondition({ services }: TxnCall, queue: string): boolean {
  return services.member.store.range(readOf(oneKey(conditionKey(queue)), { countOnly: true })).count > 0;
}
