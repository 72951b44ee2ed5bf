/**
 * Operations that retry and delete the messages of a queue. What a repeated request would do decides how each write recognises it:
 *
 * - A deletion without a result is one transaction, which also records the request: `RECORDED_IN_TXN`.
 * - Releasing retries takes any number of transactions. It has the default, a recorded reply, because running it again loses nothing.
 * - Retrying dead letters, or deleting all, must spare those that have died since the first delivery: `FIXED_AT_FIRST_DELIVERY`.
 */
import * as z from "zod";
import { isScheduledMessage } from "../../../../recipes/queues/queue-keys.ts";
import { cancelDelayed, deleteDead, purgeMessages } from "../../../../recipes/queues/queue-cancel.ts";
import { STATE, queueKey } from "../../../../recipes/queues/queue-keys.ts";
import { purgeDead, redriveDead } from "../../../../recipes/queues/queue-state.ts";
import { afterWrite } from "../../../../recipes/retry.ts";
import { errAbsent } from "../../../../errors.ts";
import type { ApiReply } from "../../../http/exchange.ts";
import type { MemberTxnOptions } from "../../../../local-store/member-store.ts";
import { recordStart, stepOf } from "../../idempotency/start-revision.ts";
import { idempotencyKey } from "../../framework/conditions.ts";
import { nameParam } from "../../framework/fields.ts";
import { type Call, operation } from "../../framework/operation.ts";
import { type Counted, purgeCounted, selectCounted } from "./counted-dead-letters.ts";
import { endingRuns, failRun, reopeningRuns } from "./listed-runs.ts";
import { countRetries, releaseRetries } from "./waiting-retries.ts";
import { removeError, removeStaleErrors } from "../../../../leader/message-errors.ts";
import { empty, json } from "../../framework/reply.ts";
import { PATH, params } from "./queue-path.ts";
import { GROUPS } from "../operation-groups.ts";

/** A repeat finds the record of the request, and gets the same empty reply. */
const RECORDED_IN_TXN = { replay: (): ApiReply => empty(204) } as const;

/**
 * The handler passes the request's session (`Call.once`) with the command that selects the messages. The store answers a repeat with that
 * command's first result, even if the member that handled it has stopped.
 */
const FIXED_AT_FIRST_DELIVERY = { repeat: "note", recordsReply: "forRequestIds" } as const;

/** A repeated redrive counts the dead letters at a past revision, which may be compacted. So its reply is always recorded. */
const REDRIVE = { ...FIXED_AT_FIRST_DELIVERY, recordsReply: "always" } as const;

const messageParams = () => z.object({ name: nameParam, id: z.string().min(1).describe("ID of the message.") });

const countOut = z.object({ count: z.int() });

const retryCount = operation("GET", `${PATH}/retries/count`, () => ({
  group: GROUPS.queues,
  summary: "Returns how many of the delayed messages wait for a retry.",
  params,
  replies: { 200: { description: "Number of messages.", schema: countOut } },
  handle: async (call) => json(200, { count: await countRetries(call, call.params.name) }),
}));

const retryAll = operation("POST", `${PATH}/retries/run`, () => ({
  group: GROUPS.queues,
  summary: "Makes the messages that wait for a retry visible now.",
  description: "The extra delivery does not count towards `maxDeliveries`. Messages that were added with a delay stay delayed.",
  params,
  replies: { 200: { description: "Number of messages.", schema: countOut } },
  handle: async (call) => json(200, { count: await releaseRetries(call) }),
}));

const retryOne = operation("POST", `${PATH}/retries/{id}/run`, () => ({
  group: GROUPS.queues,
  summary: "Makes one message that waits for a retry visible now. Returns 404 if there is no such message.",
  params: messageParams(),
  replies: { 204: { description: "The message is visible." } },
  handle: async (call) => {
    const { name, id } = call.params;
    if ((await releaseRetries(call)) === 0) throw errAbsent(`the waiting retry ${JSON.stringify(id)}`, { name, id });
    return empty(204);
  },
}));

const seenNumber = z.coerce.number().pipe(z.int().min(0)).optional();
const seenQuery = z
  .object({
    count: seenNumber.describe("`dead` of the queue's state. Only the dead letters that it has counted are affected, and not later ones."),
    revision: seenNumber.describe("`revision` of that state."),
  })
  .refine(({ count, revision }) => (count === undefined) === (revision === undefined), "count and revision must be given together");

/** undefined: the request is for all dead letters. */
const countedIn = ({ count, revision }: z.output<typeof seenQuery>): Counted | undefined =>
  count === undefined || revision === undefined ? undefined : { count, revision };

type MessageCall = Call<{ name: string; id?: string }>;

/** The revision at the first delivery of the request; 0 if a repeat cannot be recognised. */
async function firstRevision({ params: { name }, store, once }: MessageCall): Promise<number> {
  return once === undefined ? 0 : (await recordStart(store, once, queueKey(name, STATE.dead))).revision;
}

/** @returns the number of messages. A repeat counts those that were dead at the first delivery */
async function redrive(call: MessageCall, counted?: Counted): Promise<number> {
  const { params, context, signal } = call;
  const only = counted && (await selectCounted(call, counted));
  return reopeningRuns(call, params.name, () =>
    redriveDead(context, params.name, { id: params.id, asOf: () => firstRevision(call), only, signal }),
  );
}

const redriveAll = operation("POST", `${PATH}/dead/redrive`, () => ({
  group: GROUPS.queues,
  ...REDRIVE,
  summary: "Retries all dead letters: they return to the queue as new messages.",
  params,
  query: seenQuery,
  headers: z.object({ "idempotency-key": idempotencyKey }),
  replies: { 200: { description: "Number of messages.", schema: countOut } },
  handle: async (call) => json(200, { count: await redrive(call, countedIn(call.query)) }),
}));

const redriveOne = operation("POST", `${PATH}/dead/{id}/redrive`, () => ({
  group: GROUPS.queues,
  ...REDRIVE,
  summary: "Retries one dead letter: it returns to the queue as a new message.",
  params: messageParams(),
  headers: z.object({ "idempotency-key": idempotencyKey }),
  replies: { 204: { description: "The message is in the queue." } },
  handle: async (call) => {
    const { name, id } = call.params;
    if ((await redrive(call)) === 0) throw errAbsent(`the dead letter ${JSON.stringify(id)}`, { name, id });
    return empty(204);
  },
}));

const purge = operation("DELETE", `${PATH}/dead`, () => ({
  group: GROUPS.queues,
  ...FIXED_AT_FIRST_DELIVERY,
  summary: "Deletes the dead letters.",
  description: "A repetition with the same `Idempotency-Key` within an hour gets the same number.",
  params,
  query: seenQuery,
  headers: z.object({ "idempotency-key": idempotencyKey }),
  replies: { 200: { description: "Number of messages.", schema: countOut } },
  handle: async (call) => {
    const { context, services, once, signal } = call;
    const { name } = call.params;
    const counted = countedIn(call.query);
    const options: MemberTxnOptions = { signal, session: once && stepOf(once, 0) };
    const count = await (counted ? purgeCounted(call, counted, () => firstRevision(call)) : purgeDead(context, name, options));
    await afterWrite(() => removeStaleErrors(services, name));
    return json(200, { count });
  },
}));

const removeDead = operation("DELETE", `${PATH}/dead/{id}`, () => ({
  group: GROUPS.queues,
  ...RECORDED_IN_TXN,
  summary: "Deletes one dead letter. Returns 404 if there is no such message.",
  params: messageParams(),
  replies: { 204: { description: "The message is deleted." } },
  handle: async ({ params: { name, id }, context, services, signal }) => {
    if (!(await deleteDead(context, name, id, { signal }))) throw errAbsent(`the dead letter ${JSON.stringify(id)}`, { name, id });
    await afterWrite(() => removeError(services, name, id));
    return empty(204);
  },
}));

const purgeAll = operation("DELETE", `${PATH}/messages`, () => ({
  group: GROUPS.queues,
  ...RECORDED_IN_TXN,
  summary: "Deletes the messages in all states. The queue keeps its limits, its condition and its target.",
  params,
  replies: { 204: { description: "The queue is empty." } },
  handle: async (call) => {
    const { context, services, signal } = call;
    const { name } = call.params;
    await endingRuns(call, name, () => purgeMessages(context, name, { signal }));
    await afterWrite(() => removeStaleErrors(services, name));
    return empty(204);
  },
}));

const cancel = operation("DELETE", `${PATH}/delayed/{id}`, () => ({
  group: GROUPS.queues,
  ...RECORDED_IN_TXN,
  summary: "Cancels a message that is delayed or waits for a retry. Returns 404 if there is no such message.",
  params: messageParams(),
  replies: { 204: { description: "The message is deleted." } },
  handle: async (call) => {
    const { context, services, signal } = call;
    const { name, id } = call.params;
    const key = await cancelDelayed(context, name, id, { signal });
    if (key === undefined) throw errAbsent(`the delayed message ${JSON.stringify(id)}`, { name, id });
    if (isScheduledMessage(key)) await afterWrite(() => failRun(call, name, id));
    await afterWrite(() => removeError(services, name, id));
    return empty(204);
  },
}));

/** Part of `queueOperations`. */
export const messageOperations = [retryCount, retryAll, retryOne, redriveAll, redriveOne, purge, removeDead, purgeAll, cancel] as const;
