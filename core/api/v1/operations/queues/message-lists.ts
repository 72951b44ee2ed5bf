/** Operations that list the messages of a queue, or look one up, without taking them. */
import * as z from "zod";
import type { MessageStatus } from "../../../../recipes/queues/queue-status.ts";
import { bytesToJson } from "../../../../values/bytes-to-json.ts";
import type { ApiReply } from "../../../http/exchange.ts";
import { countedJson } from "../../framework/lazy-lists.ts";
import { type Call, operation } from "../../framework/operation.ts";
import { json } from "../../framework/reply.ts";
import { bytesOut } from "../../framework/wire.ts";
import { GROUPS } from "../operation-groups.ts";
import type { Selection } from "./message-pages.ts";
import { findMessage, listMessages } from "./message-status.ts";
import { PATH, params } from "./queue-path.ts";
import { bodyBytes } from "./queue-replies.ts";

const STATES = ["visible", "delayed", "retrying", "inFlight", "dead"] as const;
const time = (what: string) => z.int().optional().describe(`${what}, in milliseconds since 1970.`);

const waitOut = z.object({
  reason: z
    .enum(["delay", "retry", "group", "condition", "paused", "stopped", "unavailable", "rate", "concurrency", "consumer"])
    .describe("`paused` to `concurrency` concern the push target. `consumer`: nothing holds the message back."),
  text: z.string().describe("What the message waits for, in words."),
  untilMs: time("The earliest end of this wait"),
  behind: z.string().optional().describe("For `group`: ID of the message that blocks the group."),
});

const statusOut = z.object({
  id: z.string(),
  state: z.enum(STATES).describe("`retrying`: it has failed, and waits for its next delivery."),
  body: bytesOut,
  deliveries: z.int(),
  priority: z.int(),
  group: z.string().optional(),
  waits: z.array(waitOut).describe("Why it is not being delivered. Empty if it is in flight or dead."),
  addedAtMs: time("When it was added"),
  dueAtMs: time("If it is delayed or retrying: when it becomes visible"),
  consumer: z.string().optional().describe("If it is in flight: name of the consumer."),
  until: time("If it is in flight: when it is delivered again"),
  reason: z.string().optional().describe("If it is dead: why."),
  error: z.string().optional().describe("Last error of a pushed message. Only for those who manage the queue."),
  failedAtMs: time("When it last failed, if that is still known"),
});

const listOut = z.array(
  statusOut.extend({ cursor: z.string().describe("Value of `after` to continue after this message.") }).meta({ id: "ListedMessage" }),
);

const pageQuery = z.object({
  group: z.string().min(1).optional().describe("Only the messages of this group."),
  limit: z.coerce
    .number()
    .pipe(z.int().min(1).max(1_000))
    .default(10)
    .describe("Messages to return at most; fewer if they exceed 8 MiB. Default: 10."),
  after: z
    .string()
    .regex(/^(\d{20}(\.\d+)?|[a-zA-Z]+\/[\w./]+)$/, "must be the cursor or the ID of a message")
    .optional()
    .describe("`cursor` of the last message of the previous page. Among retries or dead letters, also its ID."),
});

const toJson = <M extends MessageStatus>(message: M) => ({ ...message, body: bytesToJson(message.body) });

function page(call: Call<{ name: string }, z.output<typeof pageQuery>>, state: Selection["state"]): Promise<ApiReply> {
  const read = () => listMessages(call, call.params.name, { ...call.query, state });
  return countedJson(call, read, toJson, (one) => bodyBytes(one) + (one.error?.length ?? 0));
}

const list = operation("GET", `${PATH}/messages`, () => ({
  group: GROUPS.queues,
  summary: "Returns a page of messages, with why each of them waits. An empty page ends the list.",
  description:
    "Visible messages are in the order of delivery, those that are delayed or in flight by their time, and retries and dead letters by ID. A message that moves between two requests can be missed or repeated.",
  params,
  query: pageQuery.extend({
    state: z
      .enum([...STATES, "all"])
      .default("visible")
      .describe(
        "Default: `visible`. `delayed` includes `retrying`. `all` lists those in flight, delayed, visible and dead, in this order.",
      ),
  }),
  replies: { 200: { description: "The messages.", schema: listOut } },
  handle: (call) => page(call, call.query.state),
}));

const listOf = <const Path extends string>(path: Path, state: Selection["state"], what: string) =>
  operation("GET", `${PATH}/${path}` as const, () => ({
    group: GROUPS.queues,
    summary: `Returns ${what}, like \`messages\` with \`state=${state}\`.`,
    params,
    query: pageQuery,
    replies: { 200: { description: "The messages.", schema: listOut } },
    handle: (call) => page(call, state),
  }));

const absentOut = z.object({
  id: z.string(),
  state: z
    .enum(["finished", "gone", "unknown", "absent"])
    .describe(
      "`finished`: its push target has accepted it. `gone`: it has finished or was removed. `unknown`: the queue never had it. `absent`: one of these, but the history is compacted.",
    ),
  finishedAtMs: time("When it finished"),
});

const lookUp = operation("GET", `${PATH}/messages/{id}`, () => ({
  group: GROUPS.queues,
  summary: "Returns the state of one message, its last error, and why it waits.",
  params: params.extend({
    id: z
      .string()
      .regex(/^\d{1,20}(\.\d+)?$/, "must be the ID of a message, such as 00000000000000000042")
      .describe("ID of the message. Leading zeros can be left out."),
  }),
  replies: { 200: { description: "The message, or what is known about its absence.", schema: z.union([statusOut, absentOut]) } },
  handle: async (call) => {
    const id = call.params.id.replace(/^\d+/, (revision) => revision.padStart(20, "0"));
    const found = await findMessage(call, call.params.name, id);
    return json(200, "body" in found ? toJson(found) : found);
  },
}));

/** Part of `queueOperations`. */
export const listOperations = [
  list,
  lookUp,
  listOf("flight", "inFlight", "the messages taken and not yet acknowledged"),
  listOf("delayed", "delayed", "the messages that are delayed or wait for a retry"),
  listOf("retries", "retrying", "the messages that have failed and wait for a retry"),
  listOf("dead", "dead", "the dead letters"),
] as const;
