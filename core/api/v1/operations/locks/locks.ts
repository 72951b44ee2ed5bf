/** Operations for locks. */
import * as z from "zod";
import { utf8Decode } from "../../../../bytes/utf8.ts";
import { errBadField, errHeld } from "../../../../errors.ts";
import {
  type LockEntry,
  acquireLock,
  breakLock,
  lockHolder,
  lockState,
  queueForLock,
  releaseLock,
  resumeLock,
} from "../../../../recipes/locks/lock.ts";
import { prefixOf } from "../../../../recipes/names.ts";
import { recordStart } from "../../idempotency/start-revision.ts";
import { identifyCaller } from "../../framework/callers.ts";
import { commandSession } from "../../idempotency/idempotency-key.ts";
import { flagParam, leaseParam } from "../../framework/fields.ts";
import {
  acquireQuery,
  acquireReplies,
  acquireReply,
  entryOut,
  handOver,
  heldReply,
  leasedParams,
  namedParams,
  pollQuery,
  pollReplies,
  releaseOperation,
  renewOperation,
  replayAcquisition,
} from "./holding.ts";
import { acquireIfFree } from "./free-lock.ts";
import { LazyList, lazyJson } from "../../framework/long-json.ts";
import { operation } from "../../framework/operation.ts";
import { empty, json } from "../../framework/reply.ts";
import { wantsEvents } from "../../framework/waiting.ts";
import { GRANT_CODEC, holdWithValuesOut, prepareRead, readParam } from "./lock-reads.ts";
import { GROUPS } from "../operation-groups.ts";
import { withUnit } from "../../../../recipes/durations.ts";

const lockEntryOut = entryOut.extend({ since: z.number().nullable().describe("In milliseconds since 1970.") });

const acquire = operation("POST", "/v1/locks/{name}", () => ({
  group: GROUPS.locks,
  repeat: "acquire",
  replay: replayAcquisition,
  replyCodec: GRANT_CODEC,
  summary: "Acquires a lock.",
  description:
    "A lock has one holder at a time, in the order of the requests. `etcdctl lock /quorate/locks/{name}` and a mutex of the Go client compete for the same lock. Returns 423 if another client still holds it when the wait ends.",
  params: namedParams,
  query: acquireQuery.extend({ read: readParam }),
  replies: { ...acquireReplies, 201: { ...acquireReplies[201], schema: holdWithValuesOut } },
  handle: async (call) => {
    const { context, params, query } = call;
    const { name } = params;
    const arrivedMs = context.host.monotonicMs();
    const isStream = query.hold !== undefined || wantsEvents(call.request);
    if (query.read && isStream)
      throw errBadField("read", "read: is not supported for event streams; read the keys after the event granted");
    const reply = query.read ? await prepareRead(call, query.id) : heldReply;
    const isLastTry = !isStream && !query.wait && !query.queue;
    const grant = isStream ? undefined : await acquireIfFree(call, isLastTry);
    if (grant !== undefined) return reply(201, grant, arrivedMs);
    return acquireReply(call, {
      reply,
      acquire: async (options) => {
        if (isLastTry) throw errHeld(`the lock ${JSON.stringify(name)}`);
        return acquireLock(context, name, options);
      },
      queue: (options) => queueForLock(context, name, options),
      holder: () => lockHolder(context, name),
    });
  },
}));

const get = operation("GET", "/v1/locks/{name}", () => ({
  group: GROUPS.locks,
  summary: "Returns the holder of a lock, and who waits for it.",
  params: namedParams,
  replies: {
    200: {
      description: "The current state.",
      schema: z.object({ holder: lockEntryOut.nullable(), line: z.array(lockEntryOut), revision: z.int() }),
    },
  },
  handle: async ({ request, context, services, params, signal }) => {
    const { holder, line, revision } = await lockState(context, params.name, { signal });
    const value = { holder: holder === null ? null : entryToJson(holder), line: new LazyList(line, entryToJson), revision };
    return lazyJson({ request, services }, value, revision);
  },
}));

const force = operation("DELETE", "/v1/locks/{name}", () => ({
  group: GROUPS.locks,
  summary: "Forcibly releases a lock. The next waiting client gets it.",
  description:
    "From now on, guarded writes of the former holder fail. With `Quorate-Guard: <key>@<fence>` of the holder that you mean, no other one loses the lock, even if a proxy repeats the request.",
  params: namedParams,
  query: z.object({
    force: flagParam
      .refine((given) => given, "must be set; to release a lock that you hold, use DELETE /v1/locks/{name}/{lease}")
      .describe("Required, to prevent accidents."),
    id: leaseParam.optional().describe("A random number. A repeated request with the same ID has no second effect."),
  }),
  replies: {
    200: { description: "The former holder.", schema: lockEntryOut },
    204: { description: "The lock was free." },
  },
  replay: (_, { note }) => json(200, JSON.parse(utf8Decode(note))),
  handle: async (call) => {
    const { context, store } = call;
    const [{ name }, { id }] = [call.params, call.query];
    // The ID is random, so it holds for all credentials of the user.
    const deriveSession = async () => commandSession(call, { user: (await identifyCaller(call)).user }, `force ${id}`, false);
    // A retry targets the holder that the first delivery found, unless the request's record stops it.
    const start = id && !context.recorder && (await recordStart(store, await deriveSession(), prefixOf("locks", name)));
    const broken = await breakLock(context, name, start ? start.revision : undefined);
    return broken === null ? empty(204) : json(200, entryToJson(broken));
  },
}));

const renew = renewOperation("locks", "Renews a lock or a wait queue entry. Returns 410 if it is lost.", resumeLock);

const poll = operation("POST", "/v1/locks/{name}/{lease}", () => ({
  group: GROUPS.locks,
  repeat: "none",
  summary: "Continues to wait, and renews the wait queue entry. Returns 410 if it is lost.",
  params: leasedParams,
  query: pollQuery.extend({ read: readParam }),
  replies: { ...pollReplies, 200: { ...pollReplies[200], schema: holdWithValuesOut } },
  handle: async (call) => {
    const { context, params, query, signal } = call;
    const arrivedMs = context.host.monotonicMs();
    const reply = query.read ? await prepareRead(call, params.lease) : heldReply;
    const held = await resumeLock(context, params.name, params.lease, { wait: withUnit(query.wait ?? 0), signal });
    return reply(200, handOver(held), arrivedMs);
  },
}));

const release = releaseOperation(
  "locks",
  "Releases a lock, or leaves the wait queue. If it has ended already, nothing happens.",
  releaseLock,
);

function entryToJson({ lease, key, fence, owner, since }: LockEntry): z.infer<typeof lockEntryOut> {
  return { lease, key, fence: Number(fence), owner, since };
}

export const lockOperations = [acquire, get, force, renew, poll, release] as const;
