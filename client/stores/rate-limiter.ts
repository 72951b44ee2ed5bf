/** A store for hono-rate-limiter. */
import { BoundedMap } from "../../core/bounded-map.ts";
import { type Client, Limiter, type LimiterOptions, resetLimit } from "../tiny.ts";
import { errBadField, errUnsupported } from "../../core/errors.ts";
import { CACHES_MAX } from "../cached/cache-key.ts";
import { checkCaller, requireCaller } from "../cached/caller.ts";
import { nameFrom } from "../digest.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** Options of `rateLimitStore`. @interface */
export type RateLimitStoreOptions = Pick<LimiterOptions, "onError" | "timeout" | "reserve" | "for">;

/** The options of hono-rate-limiter that its store has to know. */
export interface RateLimitSettings {
  /** Time in which the whole limit refills, in milliseconds. */
  windowMs: number;
  /** Must be a number; a function is not supported. */
  limit: unknown;
  /** Must be false, because hits cannot be refunded. */
  skipFailedRequests: boolean;
  /** Must be false, because hits cannot be refunded. */
  skipSuccessfulRequests: boolean;
}

/** The store interface of hono-rate-limiter. */
export interface RateLimitStore {
  /** @throws QuorateError `badField` for options that this store does not support, and if it already has another limit */
  init(settings: RateLimitSettings): void;
  increment(key: string): Promise<{ totalHits: number; resetTime?: Date }>;
  /** @throws QuorateError `unsupported`, because tokens cannot be refunded */
  decrement(key: string): never;
  resetKey(key: string): Promise<void>;
}

interface StoreRule {
  readonly limit: number;
  readonly windowMs: number;
}

/**
 * Creates a store for hono-rate-limiter: `rateLimiter({ limit: 100, windowMs: 60_000, keyGenerator, store: rateLimitStore(q, "api") })`.
 * Each decision takes one request. The whole limit can be used at once, and refills evenly during a window instead of at its end.
 * Each limit needs a store of its own, with another name.
 * @param name the name of the limit in the store
 */
export function rateLimitStore(client: Client, name: string, options: RateLimitStoreOptions = {}): RateLimitStore {
  refuseUnknown("rateLimitStore", options, ["onError", "timeout", "reserve", "for"]);
  // Tokens that were reserved for one caller, perhaps in its own namespace, are not for another.
  const reserves = options.reserve !== undefined;
  if (reserves) checkCaller(client.store);
  const limiters = new BoundedMap<string, Limiter>(CACHES_MAX);
  const limiterOf = (caller: string, { limit, windowMs }: StoreRule): Limiter =>
    limiters.use(caller, () => new Limiter(client, name, { ...options, limit, per: `${windowMs}ms` }));
  let rule: StoreRule | undefined;
  return {
    init: ({ windowMs, limit, skipFailedRequests, skipSuccessfulRequests }) => {
      if (typeof limit !== "number") throw errBadField("limit", "limit: must be a number with this store, not a function");
      if (skipFailedRequests || skipSuccessfulRequests) {
        throw errBadField("skipFailedRequests", "skipFailedRequests and skipSuccessfulRequests: not supported by this store");
      }
      // The library does not tell `increment` which of its limiters is calling.
      if (rule && (rule.limit !== limit || rule.windowMs !== windowMs)) {
        throw errBadField(
          "store",
          "store: it already has another limit. Give each rateLimiter its own rateLimitStore(), with another name",
        );
      }
      limiterOf("", { limit, windowMs }); // checks the options
      rule = { limit, windowMs };
    },
    increment: async (key) => {
      if (rule === undefined) throw errUnsupported("this store has to be given to rateLimiter()");
      const limiter = limiterOf(reserves ? requireCaller(client.store) : "", rule);
      const { ok, remaining, retryAfterMs } = await limiter.take(await nameFrom(key));
      // The library compares the hits with the limit, and derives `RateLimit-Reset` and `Retry-After` from `resetTime`.
      const used = rule.limit - remaining;
      if (ok) return { totalHits: used, resetTime: new Date(Date.now() + (used * rule.windowMs) / rule.limit) };
      return { totalHits: rule.limit + 1, resetTime: new Date(Date.now() + retryAfterMs) };
    },
    decrement: () => {
      throw errUnsupported("this store cannot refund a hit");
    },
    resetKey: async (key) => resetLimit(client, name, await nameFrom(key)),
  };
}
