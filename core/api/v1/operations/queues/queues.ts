/** Operations for queues: see core/recipes/queues/queue.ts. */
import * as z from "zod";
import type { Bytes } from "../../../../bytes/bytes.ts";
import { changedIn } from "../../../../recipes/declare.ts";
import { enqueue, idsAt } from "../../../../recipes/queues/queue.ts";
import { type StoredSettings, setQueue, withDefaults } from "../../../../recipes/queues/queue-settings.ts";
import { queueState } from "../../../../recipes/queues/queue-state.ts";
import { idempotencyKey } from "../../framework/conditions.ts";
import { durationField } from "../../framework/fields.ts";
import { BYTES, type Call, operation } from "../../framework/operation.ts";
import { json } from "../../framework/reply.ts";
import { deliveryTimeField, valueField } from "../../framework/wire.ts";
import { PATH, params } from "./queue-path.ts";
import { conditionOperations, heldOut } from "./queue-conditions.ts";
import { consumerOperations } from "./queue-consumers.ts";
import { listOperations } from "./message-lists.ts";
import { messageOperations } from "./queue-messages.ts";
import { addsAtLeader, isBounded } from "./leader-additions.ts";
import { GROUPS } from "../operation-groups.ts";

const putQuery = z.object({
  delay: durationField.optional().describe("Time until the message is delivered."),
  at: deliveryTimeField,
  priority: z.coerce.number().pipe(z.int().min(0).max(9)).optional().describe("0 is first, 9 is last. Default: 5."),
  group: z.string().min(1).optional().describe("Messages of one group are delivered one at a time, in order."),
  item: z.string().min(1).optional().describe("Name of the message, for a condition of the kind `has`."),
});

type PutCall = Call<{ name: string }, z.output<typeof putQuery>, { "idempotency-key"?: string | undefined }>;

/** @returns the IDs of the messages */
function add(call: PutCall, bodies: readonly Bytes[]): Promise<string[]> {
  const { params, query, headers, context, services } = call;
  const { delay: delayMs, at: atMs, priority, group, item: itemName } = query;
  // Only the producers of a bounded queue wait for each other.
  const signal = isBounded(services, params.name) ? call.signal : undefined;
  return enqueue(context, params.name, bodies, {
    delayMs,
    atMs,
    priority,
    group,
    itemName,
    idempotencyKey: headers["idempotency-key"],
    signal,
  });
}

const put = operation("POST", PATH, () => ({
  group: GROUPS.queues,
  repeat: "note",
  summary: "Adds a message. The body is its content.",
  params,
  query: putQuery,
  headers: z.object({ "idempotency-key": idempotencyKey }),
  body: BYTES,
  replies: { 201: { description: "The message is in the queue.", schema: z.object({ id: z.string() }) } },
  runsAtLeader: ({ services, params: { name }, query }) => addsAtLeader(services, name, query),
  replay: (_, { revision }) => json(201, { id: idsAt(revision, 1)[0] }),
  handle: async (call) => json(201, { id: (await add(call, [call.body]))[0] }),
}));

const putMany = operation("POST", `${PATH}/batch`, () => ({
  group: GROUPS.queues,
  repeat: "note",
  summary: "Adds several messages: all or none.",
  params,
  query: putQuery,
  headers: z.object({ "idempotency-key": idempotencyKey }),
  body: z.strictObject({ messages: z.array(valueField).min(1).max(50) }),
  replies: { 201: { description: "The messages are in the queue.", schema: z.object({ ids: z.array(z.string()) }) } },
  runsAtLeader: ({ services, params: { name }, query }) => addsAtLeader(services, name, query),
  replay: ({ body }, { revision }) => json(201, { ids: idsAt(revision, body.messages.length) }),
  handle: async (call) => json(201, { ids: await add(call, call.body.messages) }),
}));

const settingsOut = z.object({
  maxLength: z.int().nullable(),
  maxDeliveries: z.int(),
  fair: z.enum(["strict", "weighted"]),
});

const state = operation("GET", PATH, () => ({
  group: GROUPS.queues,
  summary: "Returns the number of messages in each state.",
  params,
  replies: {
    200: {
      description: "The current state.",
      schema: z.object({
        visible: z.int().describe("Messages that are due, including those that wait for their group or a condition."),
        delayed: z.int().describe("Messages whose delay has not passed."),
        inFlight: z.int().describe("Messages that were taken and not yet acknowledged."),
        dead: z.int().describe("Messages that could not be processed."),
        oldestAgeMs: z.int().nullable().describe("Age of the oldest visible message; null if there is none, or if its age is unknown."),
        oldestAtMs: z.int().nullable().describe("When it was added, in milliseconds since 1970."),
        held: heldOut,
        settings: settingsOut,
        revision: z.int(),
      }),
    },
  },
  handle: async ({ params: { name }, context, services, signal }) => {
    const { revision, ...rest } = await queueState(context, name, { signal });
    const { oldestAtMs } = rest;
    const oldestAgeMs = oldestAtMs === null ? null : Math.max(0, Math.floor(services.host.clockMs() - oldestAtMs));
    return json(200, { ...rest, oldestAgeMs, revision }, revision);
  },
}));

const configure = operation("PUT", PATH, () => ({
  group: GROUPS.queues,
  summary: "Sets the limits of a queue. An omitted field keeps its value.",
  params,
  body: z.strictObject({
    maxLength: z
      .int()
      .min(1)
      .nullable()
      .exactOptional()
      .describe("Maximum number of messages; null means no limit. Further messages are refused with 429."),
    maxDeliveries: z
      .int()
      .min(1)
      .nullable()
      .exactOptional()
      .describe("Deliveries after which an unacknowledged message becomes a dead letter; null means 10, or what the push target allows."),
    fair: z
      .enum(["strict", "weighted"])
      .exactOptional()
      .describe(
        "`strict`, the default: messages of the highest priority first. `weighted`: lower priorities get a share too: 1 in 2, 1 in 4 and so on.",
      ),
  }),
  replies: { 200: { description: "The current limits.", schema: settingsOut } },
  replay: async ({ params: { name }, body, context }, recorded) =>
    json(200, await withDefaults(context, name, changedIn<StoredSettings>(recorded)?.fields ?? body)),
  handle: async ({ params: { name }, body, context }) => json(200, await setQueue(context, name, body)),
}));

export const queueOperations = [
  put,
  putMany,
  ...consumerOperations,
  state,
  configure,
  ...listOperations,
  ...messageOperations,
  ...conditionOperations,
] as const;
