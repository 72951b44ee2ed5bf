/** Gives each request the current configuration. */
import type { MiddlewareHandler } from "hono";
import { cacheKey } from "../cached/cache-key.ts";
import { CachedRead } from "../cached/cached-read.ts";
import { checkCaller } from "../cached/caller.ts";
import { ClientCaches } from "../cached/client-caches.ts";
import { clientKey } from "../cached/client-key.ts";
import { type Tagged, readIfChanged } from "../cached/conditional-read.ts";
import { configRoute } from "../cached/config-route.ts";
import type { ConfigSnapshot, Duration, StandardSchema } from "../tiny.ts";
import { isConfigSchema } from "../config/config-schema.ts";
import type { HttpStore } from "../transport/http-store.ts";
import { EMPTY } from "../../core/bytes/bytes.ts";
import { utf8Decode } from "../../core/bytes/utf8.ts";
import { isQuorateError } from "../../core/errors.ts";
import { logRejection } from "../../core/recipes/callbacks.ts";
import type { Host } from "../../core/recipes/client-port.ts";
import { errUnanswered, isUnavailable } from "../../core/recipes/retry.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { milliseconds } from "../../core/recipes/durations.ts";
import { type ConfigReader, type Reading, defaultsReader, schemaReader } from "./config-readers.ts";
import {
  type ClientSource,
  type ReachOptions,
  REACH_OPTIONS,
  checkReachOptions,
  clientFor,
  errStoreUnavailable,
  httpError,
  keepingHeaders,
  storeTimeoutMs,
} from "./call-store.ts";

/** Options of the `config` middleware. */
export interface ConfigOptions extends ReachOptions {
  /** How old the configuration may be. An older one is used only if the store does not respond in time, with `c.var.configStale`. Default 5 s. */
  maxAge?: Duration | undefined;
  /**
   * Fallback if the store is unavailable before this instance's first successful read, or a key has no known valid value: `"allow"`
   * uses the defaults, `"deny"` responds with 503. Later, the last known configuration is used. Default `"deny"`.
   */
  onError?: "allow" | "deny" | undefined;
  /**
   * Called at each read for a value that the schema refuses, or that cannot have the type of its default. Requests do not wait for it.
   * Default: log once. With a schema, the reason is always logged.
   */
  onInvalid?: ((key: string, written: string) => unknown) | undefined;
}

/** The published state, and what requests get for it. */
interface KnownConfig {
  readonly published: Tagged<ConfigSnapshot>;
  readonly reading: Reading;
}

/**
 * What any token has last read from one store. Each read starts from it, so that tokens share one copy, and a new token keeps the last valid
 * values. A token gets it only through a read of its own, which the store has allowed.
 */
interface LastRead {
  known?: KnownConfig;
}

/** The configuration in one store, as one token reads it. */
interface StoreConfig {
  readonly cache: CachedRead<KnownConfig>;
  /** The value of the cache, unless the store has refused the token since. An outage must not give it back. */
  readonly known: () => KnownConfig | undefined;
  /** The values that have arrived last. The cache lacks them until the history of the invalid ones has been read too. */
  readonly received: () => ConfigSnapshot["entries"];
}

/**
 * Creates middleware that sets `c.var.config` to the output of a schema, such as a Zod object, for a configuration. While the
 * published value of a key is invalid, requests get its last valid one, and the reason is logged. `c.var.configStale` is true then, and if the values
 * may be older than `maxAge`. If no valid state is available, it responds with 503.
 * @param client clients with the same address, token, `fetch` and `caller` share their values
 */
export function config<T extends object>(
  client: ClientSource,
  name: string,
  schema: StandardSchema<unknown, T>,
  options?: ConfigOptions,
): MiddlewareHandler<{ Variables: { config: Readonly<T>; configStale?: boolean } }>;
/**
 * Creates middleware that sets `c.var.config`: the values of a configuration, merged over the defaults. `c.var.configStale` is
 * true if they may be older than `maxAge`, because the store did not respond.
 *
 * Each value is converted to the type of its default. The middleware polls instead of watching, because many serverless hosts freeze
 * between requests. Booleans are `true` or `false`, `yes` or `no`, `on` or `off`, `1` or `0`, in any case.
 * @param client clients with the same address, token, `fetch` and `caller` share their values
 */
export function config<T extends object>(
  client: ClientSource,
  name: string,
  defaults: T,
  options?: ConfigOptions,
): MiddlewareHandler<{ Variables: { config: Readonly<T>; configStale?: boolean } }>;
/** Implements both forms: `shape` is a schema or an object of defaults. */
export function config(
  client: ClientSource,
  name: string,
  shape: object,
  options: ConfigOptions = {},
): MiddlewareHandler<{ Variables: { config: object; configStale?: boolean } }> {
  refuseUnknown("the config middleware", options, [...REACH_OPTIONS, "maxAge", "onInvalid"]);
  checkReachOptions(options);
  if (typeof client !== "function") checkCaller(client.store);
  const { maxAge = "5s", onError = "deny", onInvalid } = options;
  const maxAgeMs = milliseconds(maxAge, "maxAge");
  const allowsDefaults = onError === "allow";
  const reader = isConfigSchema(shape)
    ? schemaReader(name, shape, { allowsDefaults })
    : defaultsReader(name, shape, { logsInvalid: onInvalid === undefined, allowsDefaults });
  const caches = new ClientCaches<StoreConfig>();
  const lastReads = new ClientCaches<LastRead>();
  const isWaitFixed = options.timeout !== undefined;

  return keepingHeaders(async (c, next) => {
    const { store, host } = await clientFor(client, c);
    await host.stopPrerendering?.();
    const key = await clientKey({ store, host });
    const { cache, known, received } = caches.get(store, key, () => {
      const { origin = [store] } = store as Partial<HttpStore>;
      const last = lastReads.get(store, cacheKey(origin), () => ({}));
      return openConfig(name, reader, onInvalid, last);
    });
    const hasFallback = (): boolean => known() !== undefined || allowsDefaults;
    const policy = { maxAgeMs, waitMs: storeTimeoutMs(options), isWaitFixed, backoffMs: hasFallback() ? maxAgeMs : 0 };
    const refreshed = await cache.refresh({ store, host }, policy);
    if (!hasFallback()) throw errStoreUnavailable(refreshed.error ?? errUnanswered(host));
    const reading = known()?.reading;
    const values = reading === undefined ? await reader.withDefaults(received()) : reading.values;
    const error = reading?.choice?.error;
    if (values === undefined) throw httpError(503, "no valid configuration is available; try again later", { cause: error });
    c.set("config", values);
    c.set("configStale", !refreshed.isCurrent || reading === undefined || error !== undefined);
    return next();
  });
}

function openConfig(name: string, reader: ConfigReader, onInvalid: ConfigOptions["onInvalid"], last: LastRead): StoreConfig {
  let received: ConfigSnapshot["entries"] = new Map();
  let isDenied = false;
  const reportInvalid = (host: Host, key: string, { entries }: ConfigSnapshot): void => {
    if (onInvalid === undefined) return;
    const reporting = Promise.resolve(onInvalid(key, utf8Decode(entries.get(key)?.value ?? EMPTY)));
    logRejection(host, "onInvalid", reporting);
    host.background(reporting.catch(() => {})); // a Worker would cancel it after the response
  };
  const cache = new CachedRead<KnownConfig>({
    async read(context, own, signal) {
      const known = last.known ?? own;
      const published = await readIfChanged(context, configRoute(name), known?.published, signal).catch((error: unknown) => {
        if (isQuorateError(error) && (error.code === "unauthenticated" || error.code === "permissionDenied"))
          [isDenied, received] = [true, new Map()];
        throw error;
      });
      received = published.content.entries;
      const isUnchanged = published.content === known?.published.content && known.reading.values !== undefined;
      const reading = isUnchanged ? known.reading : await reader.read(context, published.content, { previous: known?.reading, signal });
      for (const key of reading.invalidKeys) reportInvalid(context.host, key, published.content);
      return (last.known = { published, reading });
    },
    onRead: () => void (isDenied = false),
    isRefusal: (error) => !isUnavailable(error),
  });
  return { cache, known: () => (isDenied && cache.valueRead === 0 ? undefined : cache.value), received: () => received };
}
