/**
 * Replies with messages that were taken. They are recorded for repeats (repeated-requests.ts), but can be far larger than a record. A large
 * one is therefore recorded without the bodies, and a repeat reads those from the store.
 */
import * as z from "zod";
import { type Bytes, EMPTY } from "../../../../bytes/bytes.ts";
import { utf8Decode } from "../../../../bytes/utf8.ts";
import { errResultNotKept } from "../../../../errors.ts";
import type { RecipeContext } from "../../../../recipes/client-port.ts";
import { messageOf } from "../../../../recipes/queues/queue-claim.ts";
import { receiptIn } from "../../../../recipes/queues/queue-flight.ts";
import { heldIn, itemIn, queueKey, visiblePrefix } from "../../../../recipes/queues/queue-keys.ts";
import type { Message, TakenMessages } from "../../../../recipes/queues/queue-take.ts";
import { RECORDED_BYTES_MAX, type TakeNote } from "../../../../recipes/queues/queue-taker.ts";
import { isCompacted, readKeys } from "../../../../recipes/retry.ts";
import { keysUnder, oneKey, readOf } from "../../../../recipes/requests.ts";
import type { ApiReply } from "../../../http/exchange.ts";
import { LazyList, lazyJson } from "../../framework/long-json.ts";
import type { Call, RecordedWrite, ReplyCodec } from "../../framework/operation.ts";
import { json } from "../../framework/reply.ts";
import { bytesOut } from "../../framework/wire.ts";
import { bytesToJson } from "../../../../values/bytes-to-json.ts";
import type { TakenAfterWait } from "./queue-waiters.ts";

/** Content type of a recorded `Summary`. No client gets it. */
const SUMMARY_TYPE = "application/x-quorate-take";

interface Summary {
  readonly name: string;
  /** Revision of the read that found the messages. */
  readonly revision: number;
  readonly headers: ApiReply["headers"];
  readonly messages: readonly Omit<Message, "body">[];
}

const summaries = new WeakMap<ApiReply, Summary>();

/** Schema of a message that was taken. */
export const messageOut = z.object({
  id: z.string(),
  body: bytesOut,
  deliveries: z.int().describe("Number of deliveries, including this one."),
  priority: z.int(),
  group: z.string().optional(),
  scheduledAt: z.int().optional().describe("For the message of a schedule: its scheduled time, in milliseconds since 1970."),
  receipt: z.string().optional().describe("Needed to acknowledge the message; missing with `ack=auto`."),
});

function messageToJson({ id, body, deliveries, priority, group, scheduledAt, receipt }: Message): z.infer<typeof messageOut> {
  return {
    id,
    body: bytesToJson(body),
    deliveries,
    priority,
    ...(group === null ? {} : { group }),
    ...(scheduledAt === undefined ? {} : { scheduledAt }),
    ...(receipt === null ? {} : { receipt }),
  };
}

/** Size of a message in a list. */
export const bodyBytes = ({ body }: { readonly body: Bytes }): number => body.length;

/** The reply to a take that has found messages. */
export async function takeReply(
  call: Pick<Call, "request" | "services">,
  name: string,
  { messages, revision }: Pick<TakenMessages, "messages" | "revision">,
  headers: ApiReply["headers"],
): Promise<ApiReply> {
  const reply = await lazyJson(call, new LazyList(messages, messageToJson, bodyBytes), revision, headers);
  if (typeof reply.body !== "string" || messages.reduce((sum, one) => sum + bodyBytes(one), 0) > RECORDED_BYTES_MAX)
    summaries.set(reply, { name, revision, headers, messages: messages.map(({ body: _, ...rest }) => rest) });
  return reply;
}

/** Records a large reply without the bodies of its messages. */
export const TAKE_REPLY_CODEC: ReplyCodec = { encode: withoutBodies, decode: withBodies };

/** Returns what to record of a reply. Only that of a large take is changed. */
function withoutBodies(reply: ApiReply): ApiReply {
  const summary = summaries.get(reply);
  return summary === undefined ? reply : { ...json(200, summary), headers: { "content-type": SUMMARY_TYPE } };
}

/** Reverses `withoutBodies`. @throws QuorateError resultNotKept if a message is neither in flight nor in the history */
async function withBodies(call: Pick<Call, "request" | "services" | "context">, recorded: ApiReply): Promise<ApiReply> {
  if (recorded.headers["content-type"] !== SUMMARY_TYPE) return recorded;
  const summary = JSON.parse(utf8Decode(recorded.body as Bytes)) as Summary;
  const { name, revision, headers } = summary;
  const messages: Message[] = [];
  for (const message of summary.messages) messages.push({ ...message, body: await keptBody(call.context, summary, message) });
  return takeReply(call, name, { messages, revision }, headers);
}

/** The result of a take that has recorded its request with its claim. @throws QuorateError as `withBodies` */
export async function takenOf(context: RecipeContext, name: string, recorded: RecordedWrite): Promise<TakenAfterWait> {
  const note = JSON.parse(utf8Decode(recorded.note)) as TakeNote;
  const { revision, nextAtMs, waitedMs = 0 } = note;
  const messages: Message[] = [];
  for (const noted of note.messages) {
    const message = messageOf({ ...noted, body: EMPTY }, noted.flight, recorded.revision);
    messages.push({ ...message, body: noted.body ?? (await keptBody(context, { name, revision }, message)) });
  }
  return { messages, revision, nextAtMs, waitedMs };
}

type Source = Pick<Summary, "name" | "revision">;

async function keptBody(context: RecipeContext, source: Source, message: Omit<Message, "body">): Promise<Bytes> {
  const body = await bodyOf(context, source, message).catch((error: unknown) => {
    if (!isCompacted(error)) throw error;
  });
  if (body === undefined) throw errResultNotKept(source.revision);
  return body;
}

async function bodyOf(
  context: RecipeContext,
  { name, revision }: Source,
  { id, priority, receipt }: Omit<Message, "body">,
): Promise<Bytes | undefined> {
  if (receipt === null) {
    const { kvs } = await readKeys(context, readOf(keysUnder(queueKey(name, visiblePrefix(priority) + id)), { revision }));
    return kvs.find(({ key }) => itemIn(key)?.id === id)?.value;
  }
  const flight = receiptIn(name, receipt);
  const read = async (at: number) => (await readKeys(context, readOf(oneKey(flight.key), { revision: at }))).kvs[0];
  const kv = (await read(0)) ?? (await read(flight.revision));
  return kv && heldIn(kv.value).body;
}
