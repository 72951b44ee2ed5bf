/** Operations for counters: see core/recipes/counters/counter.ts. */
import * as z from "zod";
import { deleteCounter, readCounter, setCounter } from "../../../recipes/counters/counter.ts";
import { jsonNumber } from "../../../recipes/with-json.ts";
import { idempotencyKey, ifMatching } from "../framework/conditions.ts";
import { CounterAdds } from "./counter-adds.ts";
import { bigIn, bigOut, flagParam, nameParam } from "../framework/fields.ts";
import { operation } from "../framework/operation.ts";
import { empty, etagOf, json } from "../framework/reply.ts";
import type { V1Services } from "../framework/services.ts";
import type { ApiReply } from "../../http/exchange.ts";
import { sharingOf } from "./shared-writes.ts";
import { GROUPS } from "./operation-groups.ts";

const params = z.object({ name: nameParam });

const countOut = z.object({ value: bigOut, revision: z.int() });

/** Pending additions of each member. */
const pendingAdds = new WeakMap<V1Services, CounterAdds>();

function addsOf(services: V1Services): CounterAdds {
  let adds = pendingAdds.get(services);
  if (adds === undefined) pendingAdds.set(services, (adds = new CounterAdds()));
  return adds;
}

const add = operation("POST", "/v1/counters/{name}", () => ({
  group: GROUPS.counters,
  repeat: "note",
  runsAtLeader: () => true,
  summary: "Adds to a counter, and returns the total.",
  params,
  headers: z.object({ "idempotency-key": idempotencyKey }),
  body: z
    .strictObject({
      add: bigIn.default(1n).describe("Amount to add; a negative amount subtracts. Default: 1."),
      min: bigIn.optional().describe("Refuse the addition with 409 if the total would be lower."),
      max: bigIn.optional().describe("Refuse the addition with 409 if the total would be higher."),
      shards: z
        .int()
        .optional()
        .describe("Spread a busy counter over this number of keys. The reply then contains the total of one of them."),
    })
    .default({ add: 1n }),
  replies: { 200: { description: "The amount was added.", schema: countOut } },
  handle: async (call) => {
    const { add: n, min, max, shards } = call.body;
    const terms = { min, max, shards, idempotencyKey: call.headers["idempotency-key"], ...sharingOf(call) };
    const { value, revision } = await addsOf(call.services).add(call.context, call.params.name, n, terms, call);
    return addedReply(value, revision);
  },
  replay: (_, { note, revision }) => addedReply(BigInt(note), revision),
}));

function addedReply(value: bigint, revision: number): ApiReply {
  return json(200, { value: jsonNumber(value), revision }, revision);
}

const read = operation("GET", "/v1/counters/{name}", () => ({
  group: GROUPS.counters,
  summary: "Returns the total, which is 0 without a counter.",
  params,
  query: z.object({ serializable: flagParam.describe("This member responds from local data, which can be slightly stale.") }),
  replies: { 200: { description: "The total.", schema: countOut, headers: { ETag: "Revision of the last change." } } },
  handle: async ({ params: { name }, query: { serializable }, context, signal }) => {
    const { value, modRevision, revision } = await readCounter(context, name, { serializable, signal });
    return json(200, { value: jsonNumber(value), revision }, revision, { etag: etagOf(modRevision), "cache-control": "no-cache" });
  },
}));

const set = operation("PUT", "/v1/counters/{name}", () => ({
  group: GROUPS.counters,
  summary: "Sets a counter. Returns 412 if it has changed since.",
  params,
  headers: z.object({ "if-match": z.string().optional().describe("Only if the counter still has this ETag.") }),
  body: z.strictObject({ value: bigIn }),
  replies: { 200: { description: "The counter is set.", schema: countOut } },
  handle: async ({ params: { name }, headers, body, context }) => {
    const { value, revision } = await ifMatching(headers["if-match"], (at) => setCounter(context, name, body.value, at));
    return setReply(value, revision);
  },
  replay: ({ body }, { revision }) => setReply(body.value, revision),
}));

function setReply(value: bigint, revision: number): ApiReply {
  return json(200, { value: jsonNumber(value), revision }, revision, { etag: etagOf(revision) });
}

const remove = operation("DELETE", "/v1/counters/{name}", () => ({
  group: GROUPS.counters,
  summary: "Deletes a counter. Its total is 0 again.",
  params,
  replies: { 204: { description: "The counter is deleted." } },
  handle: async ({ params: { name }, context }) => {
    await deleteCounter(context, name);
    return empty(204);
  },
  replay: () => empty(204),
}));

export const counterOperations = [add, read, set, remove] as const;
