/** Gives each request the current configuration. */
import type { MiddlewareHandler } from "hono";
import { type Client, type ConfigSnapshot, type Duration, type StandardSchema, readConfig } from "../../client/client.ts";
import { isConfigSchema } from "../../client/config/config-schema.ts";
import { warnOnce } from "../../client/warnings.ts";
import { EMPTY } from "../../core/bytes/bytes.ts";
import { utf8Decode } from "../../core/bytes/utf8.ts";
import { logRejection } from "../../core/recipes/callbacks.ts";
import { warnUnknown } from "../../core/recipes/unknown-options.ts";
import { milliseconds } from "../../core/recipes/durations.ts";
import { type Reading, defaultsReader, schemaReader } from "./config-readers.ts";
import { type ClientSource, type ReachOptions, REACH_OPTIONS, clientFor, callStore, httpError } from "./call-store.ts";

/** Options of the `config` middleware. */
export interface ConfigOptions extends ReachOptions {
  /** How old the configuration may be. An older one is used only if the store does not respond, with `c.var.configStale`. Default 5 s. */
  maxAge?: Duration | undefined;
  /**
   * Fallback if the store is unavailable before this instance's first successful read, or has no state that matches the schema: `"allow"`
   * uses the defaults, `"deny"` responds with 503. Later, the last known configuration is used. Default `"allow"`.
   */
  onError?: "allow" | "deny" | undefined;
  /**
   * Called at each read for a value that the schema refuses, or that cannot have the type of its default. Requests do not wait for it.
   * Default: log once. With a schema, the reason is always logged.
   */
  onInvalid?: ((name: string, written: string) => unknown) | undefined;
}

/** After this fraction of `maxAge`, one request refreshes early, so that other requests of a busy instance never wait. */
const REFRESH_FRACTION = 0.8;

/** Returns the milliseconds since an event. @param q the client of the current request */
type Age = (q: Client) => number;

const NEVER: Age = () => Infinity;

/**
 * Creates middleware that sets `c.var.config` to the output of a schema, such as a Zod object, for a configuration namespace. While the
 * published state is invalid, requests get the last valid one, and the reason is logged. `c.var.configStale` is true then, and if the values
 * may be older than `maxAge`. If no valid state is available, it responds with 503.
 * @param client must use the same store for all requests, because they share one cache
 */
export function config<T extends object>(
  client: ClientSource,
  namespace: string,
  schema: StandardSchema<unknown, T>,
  options?: ConfigOptions,
): MiddlewareHandler<{ Variables: { config: Readonly<T>; configStale?: boolean } }>;
/**
 * Creates middleware that sets `c.var.config`: the values of a configuration namespace, merged over the defaults. `c.var.configStale` is
 * true if they may be older than `maxAge`, because the store did not respond.
 *
 * Each value is converted to the type of its default. The middleware polls instead of watching, because many serverless hosts freeze
 * between requests.
 * @param client must use the same store for all requests, because they share one cache
 */
export function config<T extends object>(
  client: ClientSource,
  namespace: string,
  defaults: T,
  options?: ConfigOptions,
): MiddlewareHandler<{ Variables: { config: Readonly<T>; configStale?: boolean } }>;
export function config(
  client: ClientSource,
  namespace: string,
  shape: object,
  options: ConfigOptions = {},
): MiddlewareHandler<{ Variables: { config: object; configStale?: boolean } }> {
  warnUnknown({ warn: warnOnce }, "the config middleware", options, [...REACH_OPTIONS, "maxAge", "onInvalid"]);
  const { maxAge = "5s", onError = "allow", onInvalid } = options;
  const maxAgeMs = milliseconds(maxAge, "maxAge");
  const reader = isConfigSchema(shape)
    ? schemaReader(namespace, shape, { allowsDefaults: onError === "allow" })
    : defaultsReader(namespace, shape, { logsInvalid: onInvalid === undefined });
  let known: Reading | undefined;
  let [sinceRead, sinceAttempt, sinceFailure] = [NEVER, NEVER, NEVER];
  /** Reads are numbered, so that a late response does not replace a newer one. */
  let [started, applied] = [0, 0];

  const reportInvalid = ({ host }: Client, name: string, { entries }: ConfigSnapshot): void => {
    if (onInvalid === undefined) return;
    const reporting = Promise.resolve(onInvalid(name, utf8Decode(entries.get(name)?.value ?? EMPTY)));
    logRejection(host, "onInvalid", reporting);
    host.background(reporting.catch(() => {})); // a Worker would cancel it after the response
  };

  /** Requests do not share a read: a Worker cancels it together with the request that began it. @returns whether the store responded */
  const refresh = async (q: Client): Promise<boolean> => {
    const number = ++started;
    const sinceSent = (sinceAttempt = ageFromNow(q));
    const read = async (signal: AbortSignal): Promise<{ published: ConfigSnapshot; reading: Reading }> => {
      const published = await readConfig(q, namespace, { signal });
      return { published, reading: await reader.read(q, published, { previous: known, signal }) };
    };
    const found = await callStore(q, { ...options, onError: known === undefined ? onError : "allow" }, read);
    sinceFailure = found === undefined ? ageFromNow(q) : NEVER;
    if (found === undefined || number < applied) return found !== undefined;
    for (const name of found.reading.invalidKeys) reportInvalid(q, name, found.published);
    known = found.reading;
    applied = number;
    sinceRead = sinceSent;
    return true;
  };

  return async (c, next) => {
    const q = await clientFor(client, c);
    // Soon after a failure, most requests do not wait for the store, and are marked stale instead.
    const mustRead = sinceRead(q) >= maxAgeMs && sinceFailure(q) >= maxAgeMs;
    const hasRead = (mustRead || sinceAttempt(q) >= maxAgeMs * REFRESH_FRACTION) && (await refresh(q));
    const reading = known;
    const values = reading === undefined ? await reader.defaults() : reading.values;
    const error = reading?.choice?.error;
    if (values === undefined) throw httpError(503, "no valid configuration is available; try again later", { cause: error });
    const isOutdated = !hasRead && sinceRead(q) >= maxAgeMs;
    c.set("config", values);
    c.set("configStale", isOutdated || reading === undefined || error !== undefined);
    return next();
  };
}

/** Uses both clocks: the monotonic one may stop while a machine is suspended, and the wall clock may be set back. */
function ageFromNow({ host: then }: Client): Age {
  const [monotonicMs, wallMs] = [then.monotonicMs(), then.wallMs?.() ?? 0];
  return ({ host }) => Math.max(host.monotonicMs() - monotonicMs, (host.wallMs?.() ?? 0) - wallMs);
}
