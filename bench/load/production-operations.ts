/** What an application does most: through the SDK, and with the equivalent requests to etcd and Redis. */
import { type Client, Limiter, Queue, acquireLock, text } from "../../client/client.ts";
import { KEYS, type PeerOperation, RECIPE_OPERATIONS, REDIS_LIMIT, VALUE, incrementInEtcd } from "./recipe-operations.ts";
import { base64 } from "./requests.ts";

/** An operation for each server. */
export interface ProductionOperation extends PeerOperation {
  readonly sdk: (q: Client, n: number) => Promise<unknown>;
}

/** The access that the operations need in Quorate. */
export const GRANTS = ["kv:key*:read,write", "limits:api:take", "locks:lock*:acquire", "queues:jobs:put,take"];
/** The prefixes of the keys that they use in etcd. */
export const ETCD_PREFIXES = ["key", "subject", "lock", "jobs", "claimed"];

const recipe = (title: string): PeerOperation => RECIPE_OPERATIONS.find((one) => one.title === title)!;

/** The put comes first, because it writes the keys that the get reads. */
export const PRODUCTION_OPERATIONS: readonly ProductionOperation[] = [
  { ...recipe("put"), sdk: (q, n) => q.kv.put(`key${n % KEYS}`, VALUE) },
  {
    title: "get",
    sdk: (q, n) => q.kv.get(`key${n % KEYS}`),
    etcd: (send, n) => send("POST", "/v3/kv/range", { key: base64(`key${n % KEYS}`) }),
    redis: (redis, n) => redis.send("GET", `key${n % KEYS}`),
  },
  {
    title: "rate limit",
    sdk: async (q, n) => {
      const { ok, by } = await new Limiter(q, "api", { limit: 10_000, per: "1h", timeout: "20s" }).take(`subject${n % KEYS}`);
      // A refusal writes nothing, so it would make the figure too low.
      if (!ok) throw new Error(`the rate limit refused a request (by: ${by})`);
    },
    etcd: (send, n) => incrementInEtcd(send, `subject${n % KEYS}`),
    redis: (redis, n) => redis.send("EVAL", REDIS_LIMIT, 1, `subject${n % KEYS}`),
  },
  { ...recipe("lock + release"), sdk: async (q, n) => (await acquireLock(q, `lock${n}`)).release() },
  {
    ...recipe("queue put + take + ack"),
    sdk: async (q) => {
      const queue = new Queue(q, "jobs", text);
      await queue.put(VALUE);
      const [message] = await queue.take({ wait: "10s" });
      await message!.ack();
    },
  },
];
