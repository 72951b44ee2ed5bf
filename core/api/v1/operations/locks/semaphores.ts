/** Operations for semaphores. */
import * as z from "zod";
import { errHeld, errPermissionDenied } from "../../../../errors.ts";
import { prefixOf } from "../../../../recipes/names.ts";
import {
  type SemaphoreEntry,
  acquirePermits,
  queueForPermits,
  releasePermits,
  resumePermits,
  semaphoreState,
  setSemaphoreLimit,
  tryPermits,
} from "../../../../recipes/locks/semaphore.ts";
import {
  acquireQuery,
  acquireReplies,
  acquireReply,
  entryOut,
  namedParams,
  pollOperation,
  releaseOperation,
  renewOperation,
  replayAcquisition,
} from "./holding.ts";
import { LazyList, lazyJson } from "../../framework/long-json.ts";
import { manages } from "../../framework/callers.ts";
import { operation } from "../../framework/operation.ts";
import { empty } from "../../framework/reply.ts";
import { GROUPS } from "../operation-groups.ts";

const semaphoreEntryOut = entryOut.extend({ permits: z.int() });
const countParam = z.coerce.number().pipe(z.int().min(1).max(1_000_000)).optional();

const acquire = operation("POST", "/v1/semaphores/{name}", () => ({
  group: GROUPS.semaphores,
  repeat: "acquire",
  replay: replayAcquisition,
  summary: "Acquires permits of a semaphore.",
  description:
    "At most `limit` permits are held at a time, and they are granted in the order of the requests. The first request that contains a limit sets it; a different one returns 409. Returns 423 if the wait times out.",
  params: namedParams,
  query: acquireQuery.extend({
    permits: countParam.describe("Default: 1."),
    limit: countParam.describe("Limit of the semaphore. Not needed once it is set."),
  }),
  replies: acquireReplies,
  handle: (call) => {
    const { context, params, query } = call;
    const { name } = params;
    const { permits, limit } = query;
    return acquireReply(call, {
      acquire: async (options) => {
        if (options.wait !== 0) return acquirePermits(context, name, { ...options, permits, limit });
        const hold = await tryPermits(context, name, { ...options, permits, limit });
        if (hold === null) throw errHeld(`the semaphore ${JSON.stringify(name)}`);
        return hold;
      },
      queue: (options) => queueForPermits(context, name, { ...options, permits, limit }),
      holder: async (first) => (await semaphoreState(first, name)).holders[0],
    });
  },
}));

const get = operation("GET", "/v1/semaphores/{name}", () => ({
  group: GROUPS.semaphores,
  summary: "Returns the holders of permits, who waits for them, and how many are free.",
  params: namedParams,
  replies: {
    200: {
      description: "The current state.",
      schema: z.object({
        limit: z.int().nullable(),
        available: z.int().describe("Number of permits that a new request would get at once."),
        holders: z.array(semaphoreEntryOut),
        line: z.array(semaphoreEntryOut),
        revision: z.int(),
      }),
    },
  },
  handle: async ({ request, context, services, params, signal }) => {
    const { limit, available, holders, line, revision } = await semaphoreState(context, params.name, { signal });
    const value = { limit, available, holders: new LazyList(holders, entryToJson), line: new LazyList(line, entryToJson), revision };
    return lazyJson({ request, services }, value, revision);
  },
}));

const setLimit = operation("PUT", "/v1/semaphores/{name}/limit", () => ({
  group: GROUPS.semaphores,
  summary: "Changes the limit. A higher limit wakes waiting clients. After the limit is lowered, current holders may finish.",
  params: namedParams,
  body: z.strictObject({ limit: z.int().min(1).max(1_000_000) }),
  replies: { 204: { description: "The limit is changed." } },
  replay: () => empty(204),
  handle: async (call) => {
    const { context, params, body } = call;
    // The keys alone would let a token for `acquire` set the first limit.
    if (!(await manages(call, prefixOf("sem", params.name)))) throw errPermissionDenied();
    await setSemaphoreLimit(context, params.name, body.limit);
    return empty(204);
  },
}));

const renew = renewOperation("semaphores", "Renews permits or a wait queue entry. Returns 410 if they are lost.", resumePermits);

const poll = pollOperation("semaphores", resumePermits);

const release = releaseOperation(
  "semaphores",
  "Releases permits, or leaves the wait queue. If they have been released already, nothing happens.",
  releasePermits,
);

function entryToJson({ lease, key, fence, owner, permits }: SemaphoreEntry): z.infer<typeof semaphoreEntryOut> {
  return { lease, key, fence: Number(fence), owner, permits };
}

export const semaphoreOperations = [acquire, get, setLimit, renew, poll, release] as const;
