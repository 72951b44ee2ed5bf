/**
 * Spreads keys, such as lock names or the subjects of a rate limit, over a fixed number of namespaces: `<name>-0`, `<name>-1` and so on.
 *
 * Clients that disagree on the number would give one lock two holders, so it is stored, and checked before a shard is first used. Shard 0
 * decides: the first client creates the key there, and it never changes. Every other shard gets a copy once shard 0 has confirmed it. From
 * then on a new process reads only the copy in the shard that it needs anyway, and does not depend on shard 0.
 *
 *     /quorate/shards/count      the number of shards, in decimal
 */
import { ascii } from "../core/bytes/bytes.ts";
import { sha256 } from "../core/bytes/digest.ts";
import { errBadField, errConflict } from "../core/errors.ts";
import type { CallOptions } from "../core/recipes/client-port.ts";
import { createdAt, foundAt, oneKey, putOp, rangeOp, readOf, txnOf } from "../core/recipes/requests.ts";
import { commit, readKeys } from "../core/recipes/retry.ts";
import { CONNECT_OPTIONS, type Client, type ConnectOptions, connect } from "./connect.ts";
import { unless } from "./wire/calls.ts";
import { storeUrl } from "./transport/store-url.ts";
import { refuseUnknown, refuseUnknownUnlessContext } from "../core/recipes/unknown-options.ts";

const COUNT_KEY = /* @__PURE__ */ ascii("/quorate/shards/count");
const COUNT_MAX = 10_000;
/** A namespace has at most 63 characters, of which the shard's number takes up to five. */
const NAME = /^[a-z0-9][a-z0-9-]{0,57}$/;

/** Options of `connectShards`. `url` and `endpoints` are the addresses of the store, without a namespace. */
export interface ShardsOptions extends Omit<ConnectOptions, "namespace" | "token"> {
  /** Prefix of the namespaces' names: up to 58 lower-case letters, digits and hyphens. */
  name: string;
  /** Number of shards, from 1 to 10,000. It is stored at the first use, and cannot be changed. */
  count: number;
  /** Access token, or a function that returns one for a namespace. Each namespace has its own users and tokens. */
  token?: string | ((namespace: string) => string | Promise<string>) | undefined;
}

/** Options of `Shards.for`. The context of an edge function can be passed as it is. */
export interface ShardCallOptions extends CallOptions, Pick<ConnectOptions, "waitUntil"> {}

/** The clients of a fixed number of namespaces. No transaction, watch or session spans two of them. */
export interface Shards<C extends Client = Client> {
  /** The namespaces, in the order of `shardOf`. */
  readonly namespaces: readonly string[];
  /**
   * Returns a client of the shard that a key belongs to. The first call for each shard checks the number of shards, with one read.
   * @throws QuorateError `conflict` if the shards were created with another `count`; `badField`; the errors of reads and transactions
   */
  for(key: string, options?: ShardCallOptions): Promise<C>;
}

/**
 * Returns the shard of a key, from 0 to `count - 1`: the first four bytes of the SHA-256 of its UTF-8, big-endian, modulo `count`. This
 * never changes between releases.
 * @throws QuorateError `badField`
 */
export async function shardOf(key: string, count: number): Promise<number> {
  checkShardCount(count);
  if (typeof key !== "string") throw errBadField("key", `key must be text; it is ${String(key)}`);
  return Number.parseInt((await sha256(key)).slice(0, 8), 16) % count;
}

/** Spreads keys over `count` namespaces by a stable hash. Sends no request by itself. @throws QuorateError `badField` */
export function connectShards(options: ShardsOptions): Shards {
  return openShards(options, connect);
}

/** Like `connectShards`. @param open creates the client of one shard */
export function openShards<C extends Client>(options: ShardsOptions, open: (options: ConnectOptions) => C): Shards<C> {
  refuseUnknown<ShardsOptions & Pick<ConnectOptions, "namespace">>("connectShards", options, ["name", "count", ...CONNECT_OPTIONS]);
  const { name, count } = options;
  checkShardCount(count);
  if (typeof name !== "string" || !NAME.test(name)) {
    const wanted = "1 to 58 lower-case letters, digits and hyphens, and not begin with a hyphen";
    throw errBadField("name", `name must have ${wanted}; it is ${JSON.stringify(name)}`);
  }
  if ((options as ConnectOptions).namespace !== undefined) throw errBadField("namespace", "namespace must not be set: use name");
  const namespaces = Array.from({ length: count }, (_, shard) => `${name}-${shard}`);
  const optionsOf = (shard: number): ConnectOptions => optionsFor(options, namespaces[shard]!);
  // The first one is created at once, to report a wrong address.
  const clients = new Map([[0, open(optionsOf(0))]]);
  /** The stored counts, by shard. Not promises: in a Worker, one that another request has started may never settle. */
  const stored = new Map<number, string>();

  const clientOf = (shard: number, context: ShardCallOptions): C => {
    // `waitUntil` belongs to one request, and needs its context as `this`.
    if (context.waitUntil) return open({ ...optionsOf(shard), waitUntil: (work) => context.waitUntil!(work) });
    if (!clients.has(shard)) clients.set(shard, open(optionsOf(shard)));
    return clients.get(shard)!;
  };

  /** @throws QuorateError `conflict` */
  const checkedClient = async (shard: number, context: ShardCallOptions): Promise<C> => {
    const client = clientOf(shard, context);
    const call = { signal: context.signal };
    let found = stored.get(shard) ?? (await readCount(client, call));
    if (found === undefined && shard === 0) found = await storeCount(client, count, call);
    if (found === undefined) {
      await checkedClient(0, context);
      // A client that may only read leaves the copy to others.
      found = await unless("permissionDenied", storeCount(client, count, call), `${count}`);
    }
    stored.set(shard, found);
    if (found === `${count}`) return client;
    throw errConflict(`count is ${count}, but the shards "${name}" were created with ${found}, which cannot be changed`, {
      count: Number(found),
    });
  };

  return {
    namespaces,
    async for(key, options = {}) {
      // The context of an edge function has other members too.
      refuseUnknownUnlessContext("shards.for", options, ["signal", "waitUntil"]);
      return checkedClient(await shardOf(key, count), options);
    },
  };
}

function checkShardCount(count: number): void {
  if (Number.isInteger(count) && count >= 1 && count <= COUNT_MAX) return;
  throw errBadField("count", `count must be a whole number from 1 to ${COUNT_MAX}; it is ${JSON.stringify(count)}`);
}

/** The options of `connect` for one namespace. @throws QuorateError `badField` */
function optionsFor({ name: _, count: __, token, ...options }: ShardsOptions, namespace: string): ConnectOptions {
  const shared = { ...options, token: typeof token === "function" ? () => token(namespace) : token };
  const { binding, url, endpoints = url === undefined ? [] : [url] } = options;
  if (binding !== undefined) return { ...shared, namespace };
  const urls = [endpoints].flat().map(storeUrl);
  if (urls.some((one) => /\/ns\/[^/]+$/.test(new URL(one).pathname)))
    throw errBadField("url", "url must not select a namespace, because each shard has its own");
  return { ...shared, url: undefined, endpoints: urls.map((one) => `${one}/ns/${namespace}`) };
}

async function readCount(client: Client, options: CallOptions): Promise<string | undefined> {
  return (await readKeys(client, readOf(oneKey(COUNT_KEY)), options)).kvs[0]?.value;
}

/** Stores the count unless there is one. @returns the one that is stored now */
async function storeCount(client: Client, count: number, options: CallOptions): Promise<string> {
  const request = txnOf([createdAt(COUNT_KEY, 0)], [putOp(COUNT_KEY, ascii(`${count}`))], [rangeOp(oneKey(COUNT_KEY))]);
  return foundAt(await commit(client, request, options), 0)[0]?.value ?? `${count}`;
}
