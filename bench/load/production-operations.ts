/** What an application does most, through the usual JavaScript client of each store. */
import { equal, ok } from "node:assert/strict";
import type { Etcd3 } from "etcd3";
import { type Client, Limiter, acquireLock, withLock } from "../../client/tiny.ts";
import type { RedisClient } from "../peers/packages.ts";
import { REDIS_UNLOCK } from "../redis.ts";

/** How many different keys are written. */
export const KEYS = 1_000;
const VALUE = "v".repeat(100);
/** Counts a request in a fixed window. */
const REDIS_LIMIT = "local used = redis.call('INCR', KEYS[1]) if used == 1 then redis.call('EXPIRE', KEYS[1], 3600) end return used";

/** `n` is different for every call. */
type Operation = (n: number) => Promise<unknown>;

/** The operations of one client. */
export interface Operations {
  readonly put: Operation;
  readonly get: Operation;
  readonly "lock + release": Operation;
  /** Adds 1 to one of `KEYS` balances, under its lock. */
  readonly "locked update": Operation;
  /** etcd has none. */
  readonly "rate limit"?: Operation;
}

/** The access that the operations need in Quorate. */
export const GRANTS = ["kv:key*:read,write", "limits:api:take", "locks:lock*:acquire"];
/** The prefixes of the keys that they use in etcd. */
export const ETCD_PREFIXES = ["key", "lock"];

const keyOf = (n: number): string => `key${n % KEYS}`;
const balanceOf = (n: number): string => `${keyOf(n)}/balance`;
const lockOf = (n: number): string => `lock-balance${n % KEYS}`;
const incremented = (balance: unknown): string => `${Number(balance ?? 0) + 1}`;

/** Through the SDK and the v1 API. */
export const quorateOperations = (q: Client): Operations => ({
  put: (n) => q.kv.put(keyOf(n), VALUE),
  get: async (n) => equal((await q.kv.get(keyOf(n)))?.value, VALUE),
  "lock + release": async (n) => (await acquireLock(q, `lock${n}`)).release(),
  "locked update": (n) =>
    withLock(q, lockOf(n), { read: [balanceOf(n)] }, (hold, { values }) =>
      hold
        .txn()
        .put(balanceOf(n), incremented(values[balanceOf(n)]?.value))
        .commitAndRelease(),
    ),
  "rate limit": async (n) => {
    const result = await new Limiter(q, "api", { limit: 10_000, per: "1h", timeout: "20s" }).take(`subject${n % KEYS}`);
    // A refusal writes nothing, so it would make the figure too good.
    ok(result.ok, `the rate limit refused a request (by: ${result.by})`);
  },
});

/** Through etcd3 and gRPC. */
export const etcdOperations = (etcd: Etcd3): Operations => ({
  put: (n) => etcd.put(keyOf(n)).value(VALUE).exec(),
  get: async (n) => equal(await etcd.get(keyOf(n)).string(), VALUE),
  "lock + release": async (n) => (await etcd.lock(`lock${n}`).acquire()).release(),
  "locked update": (n) =>
    etcd.lock(lockOf(n)).do(async () => {
      const balance = await etcd.get(balanceOf(n)).string();
      await etcd.put(balanceOf(n)).value(incremented(balance)).exec();
    }),
});

/** Through ioredis. */
export const redisOperations = (redis: RedisClient): Operations => ({
  put: (n) => redis.set(keyOf(n), VALUE),
  get: async (n) => equal(await redis.get(keyOf(n)), VALUE),
  "lock + release": async (n) => {
    equal(await redis.set(`lock${n}`, `${n}`, "NX", "EX", 60), "OK");
    await redis.eval(REDIS_UNLOCK, 1, `lock${n}`, `${n}`);
  },
  "locked update": async (n) => {
    let reply = null;
    while (reply === null) reply = await redis.set(lockOf(n), `${n}`, "NX", "EX", 60);
    await redis.set(balanceOf(n), incremented(await redis.get(balanceOf(n))));
    await redis.eval(REDIS_UNLOCK, 1, lockOf(n), `${n}`);
  },
  "rate limit": (n) => redis.eval(REDIS_LIMIT, 1, `subject${n % KEYS}`),
});
