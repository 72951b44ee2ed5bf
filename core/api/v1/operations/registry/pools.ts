/** Operations for pools of nodes that share a load: see core/recipes/registry/pools.ts. */
import * as z from "zod";
import { errNoSuch } from "../../../../errors.ts";
import { STRATEGIES, strategyOf } from "../../../../recipes/registry/picker.ts";
import { type PoolState, checkNode, nodeOf, poolPrefix, readPool, watchPool } from "../../../../recipes/registry/pools.ts";
import { nameParam, ttlParam, waitParam } from "../../framework/fields.ts";
import { type ListReader, sharedEventData } from "../../framework/list-cache.ts";
import { Listing } from "../../framework/long-json.ts";
import { operation } from "../../framework/operation.ts";
import { json } from "../../framework/reply.ts";
import { PickCache } from "./pick-cache.ts";
import {
  enterReply,
  enteredOut,
  entryParams,
  heartbeatOperation,
  leaveOperation,
  listHeaders,
  listReply,
  newSecretHeader,
  replayEntered,
} from "./registries.ts";
import { type ServerEvent, eventStream, wantsEvents } from "../../framework/waiting.ts";
import { GROUPS } from "../operation-groups.ts";

const params = z.object({ name: nameParam });
const amount = z.number().min(0).max(1e9);
const status = {
  address: z.string().optional(),
  cpu: amount.optional().describe("From 0 to 1."),
  zone: z.string().optional(),
};
const statusIn = z.strictObject({
  ...status,
  capacity: amount.optional().describe("Amount of work that it can do at once. Default: 1."),
  inflight: amount.optional().describe("Amount of work in progress. Default: 0."),
  weight: amount.optional().describe("Its share of the load, compared with others. Default: 1."),
});
const nodeOut = z.looseObject({ id: z.string(), ...status, capacity: amount, inflight: amount, weight: amount, revision: z.int() });
const poolOut = z.object({ nodes: z.array(nodeOut), revision: z.int() });

const report = operation("PUT", "/v1/pools/{name}/{id}", () => ({
  group: GROUPS.pools,
  summary: "Reports the state of a node, and renews it. It is enough to report changes of at least 10%, and at most once a second.",
  params: entryParams,
  query: z.object({ ttl: ttlParam }),
  headers: newSecretHeader,
  body: statusIn,
  replies: {
    200: { description: "The node was listed already, and is renewed.", schema: enteredOut },
    201: { description: "The node is listed.", schema: enteredOut },
  },
  replay: replayEntered,
  handle: (call) => {
    const { name, id } = call.params;
    const value = { ...checkNode(call.body), updatedAt: call.context.host.clockMs() };
    return enterReply(call, { prefix: poolPrefix(name), id }, call.query, () => value);
  },
}));

const heartbeat = heartbeatOperation("pools", "Renews a node without a new report. Returns 410 if it is no longer listed.", poolPrefix);

const leave = leaveOperation("pools", "Removes a node from a pool. If it is not listed, nothing happens.", poolPrefix);

const list = operation("GET", "/v1/pools/{name}", () => ({
  group: GROUPS.pools,
  summary: "Returns the nodes and their state.",
  description:
    "With `wait` and the ETag of an earlier reply in `If-None-Match`, waits until something changes. With `Accept: text/event-stream`, streams the nodes and then each change.",
  params,
  query: z.object({ wait: waitParam }),
  headers: listHeaders,
  replies: {
    200: {
      description: "The nodes.",
      schema: poolOut,
      events: { nodes: poolOut },
      headers: { etag: "Changes whenever a node or its report changes." },
    },
    304: { description: "The nodes have not changed." },
  },
  handle: (call) => {
    const { context, request, services } = call;
    const { name } = call.params;
    if (wantsEvents(request)) return eventStream(services, (signal) => events({ context, services, signal }, name));
    return listReply(call, { prefix: poolPrefix(name), read: (options) => readPool(context, name, options), toJson: poolToJson });
  },
}));

async function* events(reader: ListReader, name: string): AsyncGenerator<ServerEvent> {
  const prefix = poolPrefix(name);
  for await (const state of watchPool(reader.context, name, { signal: reader.signal })) {
    const { revision } = state;
    yield { event: "nodes", id: revision, data: await sharedEventData(reader, { prefix, revision }, () => poolToJson(state)) };
  }
}

const pools = new PickCache(nodeOf);

const pick = operation("GET", "/v1/pools/{name}/pick", () => ({
  group: GROUPS.pools,
  summary: "Chooses a node by what the nodes report. Returns 404 if there is none.",
  description: "If you need nodes often, choose from a local copy of the list, as `Pool` of the JavaScript client does.",
  params,
  query: z.object({
    strategy: z
      .enum(STRATEGIES)
      .optional()
      .describe(
        "`p2c`: of two random nodes, the less busy one. `weighted`: random, by weight. `zone`: a node in `zone`. `hash`: always the same node for `key`. Default: `hash` with a `key`, `zone` with a `zone`, and otherwise `p2c`.",
      ),
    key: z.string().optional().describe("For the strategy `hash`."),
    zone: z.string().optional().describe("For the strategy `zone`."),
  }),
  replies: { 200: { description: "The node.", schema: nodeOut } },
  handle: async (call) => {
    const { key, zone } = call.query;
    const strategy = strategyOf(call.query, key);
    const pool = await pools.read(call, poolPrefix(call.params.name));
    const near = strategy === "zone" ? pool.select([zone], (node) => node.zone === zone) : undefined;
    const node = (near?.size ? near : pool.select([], () => true)).pick(call.context.host, strategy, key);
    if (node === undefined) throw errNoSuch(`the pool ${JSON.stringify(call.params.name)} has no node to pick`);
    return json(200, node, pool.revision, { "cache-control": "no-store" });
  },
}));

function poolToJson({ nodes, revision }: PoolState): Listing {
  return new Listing({ nodes, revision }, 2);
}

export const poolOperations = [report, list, pick, heartbeat, leave] as const;
