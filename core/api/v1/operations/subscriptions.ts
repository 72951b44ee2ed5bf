/** Operations for subscriptions: see core/recipes/push/subscription.ts. */
import * as z from "zod";
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../../bytes/utf8.ts";
import { errAbsent, errBadField } from "../../../errors.ts";
import { writePermissionCheck } from "../../../recipes/declare.ts";
import { segmentOf } from "../../../recipes/names.ts";
import { isSameAuthor } from "../../../recipes/push/author.ts";
import { type TargetPlan, readSecret, readTarget } from "../../../recipes/push/target.ts";
import {
  type Checkpoint,
  SOURCE_KINDS,
  SUBSCRIPTIONS,
  type Source,
  type Subscription,
  cursorKey,
  cursorOf,
  subscriptionIn,
  subscriptionKey,
} from "../../../recipes/push/subscription.ts";
import { appendOp, deleteOp, isAt, modifiedAt, oneKey, putOp, rangeOp, readOf, recordOps, txnOf } from "../../../recipes/requests.ts";
import { commit, readKeys } from "../../../recipes/retry.ts";
import { errForeignValue } from "../../../recipes/stored.ts";
import type { KeyValue, Operation } from "../../../store/command.ts";
import { readKey } from "../../../replica/read-keys.ts";
import { nameParam } from "../framework/fields.ts";
import { LazyList, lazyJson } from "../framework/long-json.ts";
import type { ApiReply } from "../../http/exchange.ts";
import { type Call, operation } from "../framework/operation.ts";
import { keysIn, readableParts } from "../framework/readable-keys.ts";
import { empty, json } from "../framework/reply.ts";
import { bytesField, bytesOut } from "../framework/wire.ts";
import { bytesToJson } from "../../../values/bytes-to-json.ts";
import { targetKeys } from "../../../recipes/push/target-keys.ts";
import { mayRead } from "../../../access/authorised-member.ts";
import { pauseProblem } from "../../../leader/restore-keys.ts";
import { feedProblem, needsOf, problemOfSubscription, targetProblem, readCheckpoint } from "../../../leader/subscription-state.ts";
import { authorOfCall, planTargetOf, secretField, targetIn, targetOut, targetToJson } from "./queues/target-fields.ts";
import { GROUPS } from "./operation-groups.ts";

const params = z.object({ name: nameParam });
const PATH = "/v1/subscriptions/{name}";

const namedSources = {
  topic: nameParam.optional().describe("The events of this topic."),
  service: nameParam.optional().describe("The instances of this service going up or down."),
  config: nameParam.optional().describe("The changes of this configuration."),
  election: nameParam.optional().describe("The leader of this election."),
  dead: nameParam.optional().describe("The messages of this queue that become dead letters."),
};

const sourceIn = z
  .strictObject({ prefix: bytesField.optional().describe("The changes of all keys with this prefix."), ...namedSources })
  .refine(
    (source) => SOURCE_KINDS.filter((kind) => source[kind] !== undefined).length === 1,
    `must have exactly one of ${SOURCE_KINDS.join(", ")}`,
  )
  .transform((source): Source => {
    const kind = SOURCE_KINDS.find((one) => source[one] !== undefined)!;
    return { kind, name: source[kind]! };
  });

const subscriptionOut = z.object({
  name: z.string(),
  source: z.object({ prefix: bytesOut.optional(), ...namedSources }),
  queue: z.string(),
  cursor: z.int().describe("The queue has got the messages of all changes up to this revision."),
  problem: z.string().nullable().describe("Why it does not add messages, or why its target does not deliver them; null if both work."),
  by: z.string().optional().describe("User whose permissions it runs with, if authentication is on."),
});

const declaredOut = subscriptionOut.extend({ target: targetOut.optional(), secret: secretField.optional() });
/** The reply can contain a secret. */
const NO_STORE = { "cache-control": "no-store" };

/** Whoever may read a subscription also sees its cursor. */
function toJson(
  { services, caller }: Pick<Call, "services" | "caller">,
  subscription: Subscription,
  checkpoint: Checkpoint = readCheckpoint(services.member.store),
): z.infer<typeof subscriptionOut> {
  const { store } = services.member;
  const { name, source, queue } = subscription;
  const { by } = subscription.author;
  const cursor = cursorOf(subscription, readKey(store, cursorKey(name)), checkpoint);
  return {
    name,
    source: source.kind === "prefix" ? { prefix: bytesToJson(source.name as Bytes) } : { [source.kind]: source.name },
    queue,
    cursor: cursor.revision,
    problem: problemOfSubscription(services, subscription, mayRead(store.auth, caller, targetKeys(queue))),
    ...(by !== undefined && { by }),
  };
}

/** Never runs, but makes a transaction need the permissions that the subscription will run with, also from a scoped token. */
function permissionCheck(key: Bytes, { read, write }: ReturnType<typeof needsOf>): Operation {
  const never = isAt("version", oneKey(key), -1);
  return {
    op: "txn",
    ...txnOf([never], [rangeOp(read, { limit: 1, keysOnly: true, skipCount: true }), appendOp(write.key, EMPTY, EMPTY)]),
  };
}

/** @throws QuorateError keyAbsent, conflict */
async function existing({ params: { name }, context, signal }: Call<{ readonly name: string }>): Promise<Subscription> {
  const [kv] = (await readKeys(context, readOf(oneKey(subscriptionKey(name))), { signal })).kvs;
  if (kv === undefined) throw errAbsent(`the subscription ${JSON.stringify(name)}`, { name });
  const subscription = subscriptionIn(kv);
  if (subscription === undefined) throw errForeignValue(kv, "a subscription");
  return subscription;
}

/** The parts of the reply to a declaration that change later, and are therefore recorded for a repeat. */
interface Progress {
  readonly status: number;
  /** undefined if it begins with the declaration. */
  readonly cursor: number | undefined;
  readonly problem: string | null;
}

function declaredReply(declared: object, { status, cursor, problem }: Progress, revision: number): ApiReply {
  return json(status, { ...declared, cursor: cursor ?? revision, problem }, revision, NO_STORE);
}

/** What a declaration does to the stored subscription. */
type Change =
  /** `restart`: the key holds another source, or no subscription. The cursor begins with the declaration in both cases. */
  | { readonly kind: "create" | "restart"; readonly kept?: undefined }
  /** `update`: the queue or the author changes. The cursor stays in both cases. */
  | { readonly kind: "update" | "none"; readonly kept: Subscription };

function changeOf(kv: KeyValue | undefined, { source, queue, author }: Pick<Subscription, "source" | "queue" | "author">): Change {
  if (kv === undefined) return { kind: "create" };
  const old = subscriptionIn(kv);
  const hasSameSource = old?.source.kind === source.kind && old.source.name === source.name;
  if (!hasSameSource) return { kind: "restart" };
  const isUnchanged = old.queue === queue && isSameAuthor(old.author, author);
  return { kind: isUnchanged ? "none" : "update", kept: old };
}

function progressAfter(call: Pick<Call, "services" | "caller">, queue: string, change: Change, isTargetChanged: boolean): Progress {
  const { services, caller } = call;
  const { store } = services.member;
  // Writing the subscription ends its own problems, and writing the target ends those of the target.
  const ownProblem = change.kind === "none" ? feedProblem(services, change.kept) : null;
  const ofTarget = isTargetChanged ? null : targetProblem(services, { queue }, mayRead(store.auth, caller, targetKeys(queue)));
  return {
    status: change.kind === "create" ? 201 : 200,
    cursor: change.kept && toJson(call, change.kept).cursor,
    problem: pauseProblem(store) ?? ownProblem ?? ofTarget,
  };
}

/** The fields of the reply that show the target, after it was committed at a revision. */
function targetFields({ services, member }: Pick<Call, "services" | "member">, plan: TargetPlan, revision: number): object {
  const target = plan.isChanged ? { ...plan.target, revision } : plan.target;
  return { target: targetToJson(services, target, member.store), secret: plan.secret };
}

const put = operation("PUT", PATH, () => ({
  group: GROUPS.subscriptions,
  summary: "Declares a subscription, which adds a message to a queue for each later change of its source.",
  description: "Declaring it again changes nothing. With another source, it begins anew; otherwise it keeps its cursor.",
  params,
  body: z.strictObject({
    source: sourceIn,
    queue: nameParam.optional().describe("Queue that gets the messages. Default: the name of the subscription."),
    target: targetIn.optional().describe("Target of the queue, set in the same transaction. Default: the queue stays as it is."),
  }),
  replies: {
    200: { description: "The subscription existed.", schema: declaredOut },
    201: { description: "The subscription is created.", schema: declaredOut },
  },
  handle: async (call) => {
    const { context, signal } = call;
    const { name } = call.params;
    const { source, queue = name, target } = call.body;
    const key = subscriptionKey(name);
    segmentOf(queue, "queue");
    const feedsItself = source.kind === "dead" && source.name === queue;
    if (feedsItself) throw errBadField("queue", "queue: must differ from source.dead; by default, it is the name of the subscription");
    const check = permissionCheck(key, needsOf({ source, queue }));
    const author = authorOfCall(call);
    for (;;) {
      const [kv] = (await readKeys(context, readOf(oneKey(key)), { signal })).kvs;
      const targetPlan = target && (await planTargetOf(call, queue, target));
      const change = changeOf(kv, { source, queue, author });
      const progress = progressAfter(call, queue, change, targetPlan?.isChanged === true);

      const value = utf8Encode(JSON.stringify({ source: { [source.kind]: source.name }, queue, since: change.kept?.since, ...author }));
      const ownWrites = change.kind === "none" ? [writePermissionCheck(key)] : [check, putOp(key, value)];
      const { compare, operations } = targetPlan ?? { compare: [], operations: [] };
      const record = recordOps(context, utf8Encode(JSON.stringify(progress)));
      const request = txnOf([modifiedAt(key, kv?.modRevision ?? 0), ...compare], [...ownWrites, ...operations, ...record]);
      const { succeeded, revision } = await commit(context, request, { signal });
      if (!succeeded) continue;

      const subscription = change.kind === "none" ? change.kept : subscriptionIn({ key, value, modRevision: revision })!;
      const pushed = targetPlan && targetFields(call, targetPlan, revision);
      return declaredReply({ ...toJson(call, subscription), ...pushed }, progress, revision);
    }
  },
  // Reads the reply again, so that no secret is recorded.
  replay: async (call, { note, revision }) => {
    const { context, services, body } = call;
    const subscription = await existing(call);
    const target = body.target && (await readTarget(context, subscription.queue));
    const pushed = target && {
      target: targetToJson(services, target, call.member.store),
      secret: await readSecret(context, subscription.queue),
    };
    return declaredReply({ ...toJson(call, subscription), ...pushed }, JSON.parse(utf8Decode(note)) as Progress, revision);
  },
}));

const read = operation("GET", PATH, () => ({
  group: GROUPS.subscriptions,
  summary: "Returns a subscription, with its cursor and its problem.",
  params,
  replies: { 200: { description: "The current state.", schema: subscriptionOut } },
  handle: async (call) => json(200, toJson(call, await existing(call))),
}));

const list = operation("GET", "/v1/subscriptions", () => ({
  group: GROUPS.subscriptions,
  summary: "Returns the subscriptions that the caller may read.",
  replies: { 200: { description: "The subscriptions.", schema: z.array(subscriptionOut) } },
  handle: async (call) => {
    const { request, context, services, signal } = call;
    const { store } = services.member;
    const parts = await readableParts(call, SUBSCRIPTIONS);
    const readAll = async () => (await readKeys(context, readOf(SUBSCRIPTIONS), { signal, serializable: true })).kvs;
    const kvs = await (parts[0] === SUBSCRIPTIONS ? readAll() : keysIn(call, parts));
    const checkpoint = readCheckpoint(store);
    const all = kvs.flatMap((kv) => subscriptionIn(kv) ?? []);
    const lazy = new LazyList(
      all,
      (one) => toJson(call, one, checkpoint),
      ({ source }) => source.name.length,
    );
    return lazyJson({ request, services }, lazy);
  },
}));

const remove = operation("DELETE", PATH, () => ({
  group: GROUPS.subscriptions,
  summary: "Deletes a subscription. Its queue keeps its messages and its target.",
  params,
  replies: { 204: { description: "The subscription is deleted." } },
  handle: async ({ params: { name }, context, signal }) => {
    await commit(context, txnOf([], [deleteOp(oneKey(subscriptionKey(name))), ...recordOps(context)]), { signal });
    return empty(204);
  },
  replay: () => empty(204),
}));

export const subscriptionOperations = [put, read, list, remove] as const;
