/** Operations for counters: see core/recipes/counters/counter.ts. */
import * as z from "zod";
import type { Bytes } from "../../../bytes/bytes.ts";
import { mayRead } from "../../../access/authorised-member.ts";
import type { AddCommand } from "../../../store/command.ts";
import { shardsOf } from "../../../store/counters/counters.ts";
import { errBadField } from "../../../errors.ts";
import { counterKey, deleteCounter, readCounter, setCounter } from "../../../recipes/counters/counter.ts";
import { jsonNumber } from "../../../recipes/with-json.ts";
import { INT64_MAX, INT64_MIN } from "../../../store/counters/counter-value.ts";
import { idempotencyKey, ifMatching } from "../framework/conditions.ts";
import { deliver, isDuringHold } from "./counter-commands.ts";
import { bigIn, bigOut, flagParam, nameParam } from "../framework/fields.ts";
import { operation } from "../framework/operation.ts";
import { empty, etagOf, json } from "../framework/reply.ts";
import type { ApiReply } from "../../http/exchange.ts";
import { GROUPS } from "./operation-groups.ts";

const SHARDS_MAX = 256;

const params = z.object({ name: nameParam });

const countOut = z.object({ value: bigOut, revision: z.int() });

const add = operation("POST", "/v1/counters/{name}", () => ({
  group: GROUPS.counters,
  repeat: "decision",
  runsAtLeader: isDuringHold,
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
  handle: (call) => {
    const { name } = call.params;
    const { add: n, min, max, shards = 1 } = call.body;
    if (shards < 1 || shards > SHARDS_MAX) throw errBadField("shards", `shards: must be from 1 to ${SHARDS_MAX}`);
    if (shards > 1 && (min ?? max) !== undefined) throw errBadField("shards", "shards: not possible together with min or max");
    if ((min ?? INT64_MIN) > (max ?? INT64_MAX)) throw errBadField("min", "min: must not be above max");
    const key = shards === 1 ? counterKey(name) : (`${counterKey(name)}/${call.services.randomBytes(1)[0]! % shards}` as Bytes);
    const command = { kind: "add", key, amount: String(n), min: min?.toString() ?? null, max: max?.toString() ?? null } as const;
    const dedup = () => ({ kind: "counters", name, request: [n, min, max, shards].map(String) });
    const run = (decided: AddCommand) =>
      deliver(call, { command: decided, dedup, format: addedReply }, (delivery) => delivery.repeatedReply() ?? delivery.propose());
    const { member } = call.services;
    const readsShards = (): boolean => mayRead(member.store.auth, call.caller, shardsOf(key));
    if (readsShards()) return run(command);
    // A permission for the counter's own key is enough to add to it. The roles of this member may be stale.
    return Promise.resolve(member.readBarrier()).then(() => run(readsShards() ? command : { ...command, omitsShards: true }));
  },
}));

function addedReply(total: Bytes, revision: number): ApiReply {
  return json(200, { value: jsonNumber(BigInt(total)), revision }, revision);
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
