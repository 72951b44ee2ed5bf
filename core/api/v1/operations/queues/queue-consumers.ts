/** Operations with which consumers take messages, and report their outcome. */
import * as z from "zod";
import {
  acknowledge,
  acknowledgeAll,
  extendMessage,
  receiptOf,
  rejectMessage,
  returnUndelivered,
} from "../../../../recipes/queues/queue-flight.ts";
import { STATE, queueKey } from "../../../../recipes/queues/queue-keys.ts";
import { keysUnder } from "../../../../recipes/requests.ts";
import { errBadField, errWaitCanceled } from "../../../../errors.ts";
import { checkAccess } from "../../../../access/authorised-member.ts";
import type { ApiReply } from "../../../http/exchange.ts";
import { IDEMPOTENCY_KEY } from "../../idempotency/idempotency-key.ts";
import { durationField, waitParam } from "../../framework/fields.ts";
import { type Call, operation } from "../../framework/operation.ts";
import { TAKE_REPLY_CODEC, messageOut, takeReply, takenOf } from "./queue-replies.ts";
import { QueueTakes } from "./queue-takes.ts";
import { QueueWaiters, type TakenAfterWait } from "./queue-waiters.ts";
import { empty, json } from "../../framework/reply.ts";
import type { V1Services } from "../../framework/services.ts";
import { PATH, params } from "./queue-path.ts";
import { GROUPS } from "../operation-groups.ts";

/** A member's concurrent take requests. */
interface Consumers {
  readonly takes: QueueTakes;
  readonly waiters: QueueWaiters;
}

const consumersByStore = new WeakMap<V1Services, Consumers>();

function consumersOf(services: V1Services): Consumers {
  let consumers = consumersByStore.get(services);
  if (consumers === undefined) consumersByStore.set(services, (consumers = { takes: new QueueTakes(), waiters: new QueueWaiters() }));
  return consumers;
}

const TAKE_HEADERS = {
  "quorate-waited": "Time between the request and the delivery, in milliseconds. `visibility` counts from then on.",
  "quorate-next": "When another message becomes visible, in milliseconds since 1970 by the store's clock. Missing if none is due.",
};

const receipt = z.string().min(1).describe("Receipt that was returned with the message.");

const takeSome = operation("POST", `${PATH}/take`, () => ({
  group: GROUPS.queues,
  summary: "Takes messages. A message that is not acknowledged in time is delivered again.",
  description:
    "The body can name messages to acknowledge first. If one of them has timed out, the reply is 409 with its receipt in `receipts`: the others are acknowledged, and no messages are taken.",
  params,
  query: z.object({
    max: z.coerce.number().pipe(z.int().min(1).max(100)).default(1).describe("Messages to take at most. Default: 1."),
    visibility: durationField.optional().describe("Visibility timeout, at most 12h. Default: 30s."),
    wait: waitParam,
    consumer: z.string().max(256).optional().describe("Name of the consumer, shown to others."),
    ack: z
      .enum(["auto", "manual"])
      .default("manual")
      .describe("`auto` removes the messages at once. They are then delivered at most once instead of at least once."),
  }),
  body: z.strictObject({ acknowledge: z.array(receipt).min(1).max(100).describe("Receipts of up to 100 messages.") }).optional(),
  replies: {
    200: { description: "The messages.", schema: z.array(messageOut), headers: TAKE_HEADERS },
    204: { description: "There are no messages." },
  },
  replyCodec: TAKE_REPLY_CODEC,
  replay: async (call, recorded) => replyToTake(call, await takenOf(call.context, call.params.name, recorded)),
  handle: async (call) => {
    const {
      params: { name },
      query,
      body,
      request,
      context,
      store,
      permissionsKey,
      services,
      signal,
    } = call;
    const { host, recorder } = context;
    const arrivedMs = host.monotonicMs();
    const checking = checkGrant(call, name);
    if (checking !== undefined) await checking;
    const { max, visibility: visibilityMs, consumer, wait: waitMs } = query;
    const pop = query.ack === "auto";
    const permissions = `${permissionsKey}\n${request.header("quorate-guard") ?? ""}`;
    const shared = { store: store.shared(), host };
    const { takes, waiters } = consumersOf(services);
    const waits = waitMs !== undefined;
    const [acknowledge, client, own] = [body?.acknowledge, { signal, request }, { store, host }];
    const taken = await takes.take(permissions, shared, name, {
      max,
      visibilityMs,
      consumer,
      pop,
      acknowledge,
      recorder,
      waits,
      client,
      own,
    });
    if (acknowledge !== undefined) store.recordChange(); // a batch writes through another store
    // With an idempotency key, the messages stay claimed for a repeat of the request.
    if (request.isGone?.() === true && request.header(IDEMPOTENCY_KEY) === undefined) {
      await returnUndelivered(own, name, taken.messages);
      throw errWaitCanceled();
    }
    if (taken.messages.length > 0 || !waits) return replyToTake(call, { ...taken, waitedMs: 0 });
    if (request.isGone?.() === true) throw errWaitCanceled();
    const key = JSON.stringify([permissions, name, max, visibilityMs, pop]);
    const wait = { key, context: shared, name, options: { max, visibilityMs, consumer, pop }, waitMs, arrivedMs, recorder };
    return replyToTake(call, (await waiters.take(services, wait, signal)) ?? { ...taken, waitedMs: 0 });
  },
}));

/**
 * Requires the right to remove visible messages. A take only reads an empty queue, which every verb allows, so a consumer without the grant
 * would seem to work until the first message.
 * @returns undefined if the caller has it. Otherwise the member catches up first, because a role may just have been granted
 */
function checkGrant({ caller, services: { member } }: Pick<Call, "caller" | "services">, name: string): Promise<void> | undefined {
  const { auth } = member.store;
  const visible = keysUnder(queueKey(name, STATE.visible));
  if (auth.permits(caller.user ?? "", "delete", visible) && caller.scope?.permits("delete", visible) !== false) return undefined;
  return Promise.resolve(member.readBarrier()).then(() => checkAccess(auth, caller, "delete", visible));
}

function replyToTake(call: Call<{ readonly name: string }>, taken: TakenAfterWait): Promise<ApiReply> | ApiReply {
  const { messages, nextAtMs, revision, waitedMs } = taken;
  const headers = {
    "quorate-waited": String(waitedMs),
    ...(nextAtMs === null ? {} : { "quorate-next": String(Math.ceil(nextAtMs)) }),
  };
  return messages.length === 0 ? empty(204, revision, headers) : takeReply(call, call.params.name, taken, headers);
}

const ack = operation("POST", `${PATH}/ack`, () => ({
  group: GROUPS.queues,
  summary:
    "Acknowledges a message, which removes it. The header `Quorate-Ack` of a transaction, or of the write of a key, does the same together with that write.",
  description:
    "With `receipts` instead of `receipt`, it acknowledges several messages. If some have timed out, the reply is 409 with their receipts in `receipts`, separated by spaces, and the others are acknowledged.",
  params,
  body: z.strictObject({
    receipt: receipt.optional(),
    receipts: z.array(receipt).min(1).max(128).optional().describe("Receipts of up to 128 messages."),
  }),
  replies: { 204: { description: "The messages are removed." } },
  replay: (_, { revision }) => empty(204, revision),
  handle: async ({ params: { name }, body: { receipt: one, receipts }, context, signal }) => {
    if ((one === undefined) === (receipts === undefined)) throw errBadField("receipt", "receipt: give either receipt or receipts");
    const done = one === undefined ? acknowledgeAll(context, name, receipts!, { signal }) : acknowledge(context, name, one, { signal });
    return empty(204, (await done).revision);
  },
}));

const extend = operation("POST", `${PATH}/extend`, () => ({
  group: GROUPS.queues,
  summary: "Extends a message's visibility timeout.",
  description: "A repeat with the same receipt and `visibility` returns the same new receipt, and adds no time.",
  params,
  body: z.strictObject({ receipt, visibility: durationField.default(30_000).describe("Time from now on. Default: 30s.") }),
  replies: { 200: { description: "The new receipt, which replaces the old one.", schema: z.object({ receipt: z.string() }) } },
  replay: (_, { note: key, revision }) => json(200, { receipt: receiptOf(key, revision) }),
  handle: async ({ params: { name }, body, context, signal }) =>
    json(200, { receipt: await extendMessage(context, name, body.receipt, body.visibility, { once: true, signal }) }),
}));

const nack = operation("POST", `${PATH}/nack`, () => ({
  group: GROUPS.queues,
  summary: "Reports that a message could not be processed. It is retried later, or becomes a dead letter.",
  params,
  body: z.strictObject({
    receipt,
    delay: durationField.optional().describe("Time until the retry. Default: 1s, doubled with each delivery, at most 5m."),
    dead: z.boolean().default(false).describe("Make the message a dead letter at once instead of retrying it."),
    reason: z.string().optional().describe("Why it could not be processed. Returned with dead letters."),
  }),
  replies: { 204: { description: "The message is returned." } },
  replay: () => empty(204),
  handle: async ({ params: { name }, body: { delay, dead, reason, ...rest }, context, signal }) => {
    await rejectMessage(context, name, rest.receipt, { delayMs: delay, dead, reason, signal });
    return empty(204);
  },
}));

/** Part of `queueOperations`. */
export const consumerOperations = [takeSome, ack, extend, nack] as const;
