/** Gives each request the current configuration. */
import type { MiddlewareHandler } from "hono";
import { Config, type Duration, text } from "../../client/client.ts";
import { milliseconds } from "../../core/recipes/durations.ts";
import { type ClientOf, type ReachOptions, clientFor, reach } from "./reach.ts";

export interface ConfigOptions extends ReachOptions {
  /** How old the configuration may be. Then one request reads it again, while others go on with what is known. Default 5 s. */
  readonly maxAge?: Duration | undefined;
  /**
   * What to do while the store does not respond and has not responded to this instance before: `"allow"` uses the defaults, `"deny"` answers
   * with the status 503. Later, the last known configuration is used. Default `"allow"`.
   */
  readonly onError?: "allow" | "deny" | undefined;
}

/**
 * Creates middleware that sets `c.var.config`: the values of a configuration namespace, and the defaults for those that are not set.
 *
 * Values are JSON; one that is not, such as a word without quotes, is a text, as is any whose default is one. It reads from time to time
 * instead of watching, because many hosts of functions stop everything between two requests.
 * @param client of the same store for all requests, because they share what one of them has read
 */
export function config<T extends object>(
  client: ClientOf,
  namespace: string,
  defaults: T,
  options: ConfigOptions = {},
): MiddlewareHandler<{ Variables: { config: Readonly<T> } }> {
  const { maxAge = "5s", onError = "allow" } = options;
  const maxAgeMs = milliseconds(maxAge, "maxAge");
  let known: T | undefined;
  let askedMs = -Infinity;
  /** Until then, each request asks: none gets the defaults only because another one is faster. */
  let hasTried = false;
  return async (c, next) => {
    const q = clientFor(client, c);
    const now = q.host.monotonicMs();
    if (!hasTried || now - askedMs >= maxAgeMs) {
      askedMs = now;
      const read = (signal: AbortSignal) => new Config(q, namespace, text).read({ signal });
      const found = await reach(q, { ...options, onError: known === undefined ? onError : "allow" }, read);
      hasTried = true;
      if (found !== undefined) {
        const values = [...found.entries].map(([name, { value }]) => [name, valueOf(value, defaults[name as keyof T])] as const);
        known = { ...defaults, ...Object.fromEntries(values) };
      }
    }
    c.set("config", known ?? defaults);
    return next();
  };
}

function valueOf(written: string, byDefault: unknown): unknown {
  try {
    const value: unknown = JSON.parse(written);
    return typeof byDefault === "string" && typeof value !== "string" ? written : value;
  } catch {
    return written;
  }
}
