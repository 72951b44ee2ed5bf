/** Operations for the push targets of queues: see core/recipes/push/target.ts. No record of a request contains a secret. */
import * as z from "zod";
import { ascii } from "../../../../bytes/bytes.ts";
import { errAbsent, errBadField, isReason } from "../../../../errors.ts";
import { Signer } from "../../../../recipes/push/signature.ts";
import { SECRETS, queueOfSecrets, targetKeys } from "../../../../recipes/push/target-keys.ts";
import { KEEP_MS, readSecret, readTarget, removingTarget, rotateSecret, setPaused } from "../../../../recipes/push/target.ts";
import { type TargetState, targetIn as storedTarget } from "../../../../recipes/push/target.ts";
import { listServices } from "../../../../recipes/registry/services.ts";
import { readOf, recordOps, txnOf } from "../../../../recipes/requests.ts";
import { afterWrite, commit } from "../../../../recipes/retry.ts";
import type { StoreView } from "../../../../store/store-view.ts";
import type { ApiReply } from "../../../http/exchange.ts";
import { scanKeys } from "../../../../replica/read-keys.ts";
import { durationField, flagParam, nameParam } from "../../framework/fields.ts";
import { type Call, operation } from "../../framework/operation.ts";
import { empty, json } from "../../framework/reply.ts";
import { checkRoute } from "../../../../leader/push-attempt.ts";
import { type AttemptRecord, attemptOut, readAttempts, removeFailures } from "../../../../leader/push-log.ts";
import { countsOf, countsOut } from "./queue-counts.ts";
import { planTargetOf, secretField, targetIn, targetOut, targetToJson } from "./target-fields.ts";
import { readableSecrets } from "../../../../access/target-secrets.ts";
import { GROUPS } from "../operation-groups.ts";

const params = z.object({ name: nameParam });
const PATH = "/v1/queues/{name}/target";
const NO_STORE = { "cache-control": "no-store" };
const LIST_PAGE_KEYS = 200;
/** The attempts of a busy target take about a millisecond to parse. */
const DETAILS_AT_ONCE = 4;

type Named = Call<{ readonly name: string }>;

const declaredOut = targetOut.extend({ secret: secretField });
const secretOut = z.object({ secret: secretField });

async function existing({ params: { name }, context, signal }: Named): Promise<TargetState> {
  const target = await readTarget(context, name, { signal });
  if (target === undefined) throw errAbsent(`the target of the queue ${JSON.stringify(name)}`, { name });
  return target;
}

const currentSecret = ({ params: { name }, context, signal }: Named): Promise<string> => readSecret(context, name, { signal });
const secretReply = async (call: Named): Promise<ApiReply> => json(200, { secret: await currentSecret(call) }, undefined, NO_STORE);

const put = operation("PUT", PATH, () => ({
  group: GROUPS.queues,
  summary: "Sets the target of a queue, to which the store then posts its messages.",
  description:
    "Setting the same target again changes nothing. The secret and a pause are kept. If another secret is given, the old one also signs for 24 hours.",
  params,
  body: targetIn,
  replies: {
    200: { description: "The queue had a target.", schema: declaredOut },
    201: { description: "The target is new.", schema: declaredOut },
  },
  replay: async (call, { note }) =>
    json(
      Number(note),
      { ...targetToJson(call.services, await existing(call), call.member.store), secret: await currentSecret(call) },
      undefined,
      NO_STORE,
    ),
  handle: async (call) => {
    const { context, services, signal } = call;
    for (;;) {
      const { compare, operations, isNew, isChanged, target, secret } = await planTargetOf(call, call.params.name, call.body);
      const status = isNew ? 201 : 200;
      const request = txnOf(compare, [...operations, ...recordOps(context, ascii(String(status)))]);
      const { succeeded, revision } = await commit(context, request, { signal });
      const declared = isChanged ? { ...target, revision } : target;
      if (succeeded) return json(status, { ...targetToJson(services, declared, call.member.store), secret }, revision, NO_STORE);
    }
  },
}));

const read = operation("GET", PATH, () => ({
  group: GROUPS.queues,
  summary: "Returns the target of a queue with its last error, but not its secret.",
  params,
  replies: { 200: { description: "The current state.", schema: targetOut } },
  handle: async (call) => json(200, targetToJson(call.services, await existing(call), call.member.store)),
}));

const attempts = operation("GET", `${PATH}/attempts`, () => ({
  group: GROUPS.queues,
  summary: "Returns the last 50 successful and the last 50 failed attempts of a target, newest first.",
  params,
  replies: { 200: { description: "The attempts.", schema: z.array(attemptOut) } },
  handle: async (call) => json(200, attemptsFor(call, await existing(call)), undefined, NO_STORE),
}));

function attemptsFor({ services, member }: Call, target: TargetState): AttemptRecord[] {
  const all = readAttempts(services.member.store, target);
  const isManager = readableSecrets(member.store, target.queue) !== undefined;
  return isManager ? all : all.map(({ response: _, ...rest }) => rest);
}

const checkOut = z.object({
  ready: z.boolean().describe("Whether the route has accepted the signature, and could run the job."),
  status: attemptOut.shape.status,
  error: z.string().optional(),
  response: z.string().optional().describe("Start of the body, or a redirect's location. With `ready`: a warning from the route."),
});

const check = operation("GET", `${PATH}/check`, () => ({
  group: GROUPS.queues,
  summary: "Checks the route of a target with the protocol `jobs`, and returns what has answered. No job runs.",
  params,
  replies: { 200: { description: "The result of the check.", schema: checkOut } },
  handle: async (call) => {
    const { context, services, signal } = call;
    const current = await currentSecret(call); // only managers may read it, and what the route answers
    const target = await existing(call);
    const { protocol, service } = target.settings;
    if (protocol === undefined) throw errBadField("name", "name: only a target with the protocol jobs can be checked");
    const secrets = readableSecrets(call.member.store, target.queue) ?? { secret: current };
    const instances = service === undefined ? undefined : await listServices(context, service, {}, { signal });
    const { status, failure, reported } = await checkRoute(
      services,
      { target, signer: new Signer(secrets), access: secrets.access, instances },
      signal,
    );
    return json(
      200,
      { ready: failure === undefined, status, error: failure?.error, response: reported ?? failure?.response },
      undefined,
      NO_STORE,
    );
  },
}));

const listedOut = targetOut.extend({
  counts: countsOut.optional().describe("With `details`: the messages of its queue."),
  lastAttempt: attemptOut.optional().describe("With `details`, if one is recorded."),
});

const list = operation("GET", "/v1/targets", () => ({
  group: GROUPS.queues,
  summary: "Returns the targets of all queues that the caller may read.",
  query: z.object({ details: flagParam.describe("Also return the numbers of messages and the last attempt of each.") }),
  replies: { 200: { description: "The targets.", schema: z.array(listedOut) } },
  handle: async (call) => {
    const { query, context, member, services, signal } = call;
    await commit(context, txnOf([], []), { signal }); // requires a user, and waits until the member is up to date
    const targets: z.infer<typeof listedOut>[] = [];
    for await (const { kvs } of scanKeys(services, SECRETS, { limit: LIST_PAGE_KEYS, keysOnly: true })) {
      const found = kvs.flatMap(({ key }) => queueOfSecrets(key) ?? []).flatMap((queue) => readableTarget(member.store, queue) ?? []);
      for (const target of found) {
        const details = query.details ? { counts: await countsOf(call, target.queue), lastAttempt: attemptsFor(call, target)[0] } : {};
        targets.push({ ...targetToJson(services, target, member.store), ...details });
        if (query.details && targets.length % DETAILS_AT_ONCE === 0) await services.scheduler.pause();
      }
    }
    return json(200, targets);
  },
}));

function readableTarget(store: StoreView, queue: string): TargetState | undefined {
  try {
    return storedTarget(queue, store.range(readOf(targetKeys(queue))).kvs);
  } catch (error) {
    if (!isReason(error, "permissionDenied")) throw error;
    return undefined;
  }
}

const remove = operation("DELETE", PATH, () => ({
  group: GROUPS.queues,
  summary: "Removes the target of a queue, with its secret. The messages stay.",
  params,
  replies: { 204: { description: "The queue has no target." } },
  replay: () => empty(204),
  handle: async ({ params: { name }, context, services, signal }) => {
    await commit(context, txnOf([], [...removingTarget(name), ...recordOps(context)]), { signal });
    await afterWrite(() => removeFailures(services, name));
    return empty(204);
  },
}));

const pause = operation("POST", `${PATH}/pause`, () => ({
  group: GROUPS.queues,
  summary: "Stops pushing messages. Requests in progress are finished.",
  params,
  replies: { 204: { description: "The target is paused." } },
  replay: () => empty(204),
  handle: async ({ params: { name }, context, signal }) => {
    await setPaused(context, name, true, { signal });
    return empty(204);
  },
}));

const resume = operation("POST", `${PATH}/resume`, () => ({
  group: GROUPS.queues,
  summary: "Continues to push messages.",
  params,
  replies: { 204: { description: "The target is not paused." } },
  replay: () => empty(204),
  handle: async ({ params: { name }, context, signal }) => {
    await setPaused(context, name, false, { signal });
    return empty(204);
  },
}));

const secret = operation("GET", `${PATH}/secret`, () => ({
  group: GROUPS.queues,
  summary: "Returns the secret with which the requests to a target are signed.",
  params,
  replies: { 200: { description: "The current secret.", schema: secretOut } },
  handle: secretReply,
}));

const rotate = operation("POST", `${PATH}/rotate`, () => ({
  group: GROUPS.queues,
  summary: "Replaces the secret of a target. For a while, requests are signed with both.",
  params,
  body: z
    .strictObject({
      secret: secretField.optional().describe("The new secret: `whsec_` and 24 to 64 bytes in base64. Default: generated."),
      keep: durationField.optional().describe("For how long the old secret also signs. Default: 24h."),
    })
    .optional(),
  replies: { 200: { description: "The new secret.", schema: secretOut } },
  replay: secretReply,
  handle: async ({ params: { name }, body, context, signal }) => {
    const options = { secret: body?.secret, keepMs: body?.keep ?? KEEP_MS, signal };
    return json(200, { secret: await rotateSecret(context, name, options) }, undefined, NO_STORE);
  },
}));

export const targetOperations = [put, read, attempts, check, list, remove, pause, resume, secret, rotate] as const;
