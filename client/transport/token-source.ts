/** Caches the token of a client, and decides when its function is called for a new one. */
import { type QuorateError, errUnreachable, isQuorateError } from "../../core/errors.ts";
import type { Host } from "../../core/recipes/client-port.ts";
import { isTransient } from "../../core/recipes/retry.ts";
import { unlessAborted } from "../../core/recipes/scope.ts";
import { isTokenRefusal } from "../wire/calls.ts";
import { isPrerenderInterrupt } from "./uncached.ts";
import { acrossRequests } from "./request-context.ts";
import { withSubrequestLimit } from "./worker-limits.ts";

/**
 * An access token, or a function that returns one. The function is called again when the store rejects the last token. An empty string
 * means no token.
 */
export type Token = string | (() => string | Promise<string>);

/** The `url` in the error for a token function that has failed. */
export const TOKEN_SOURCE = "the source of the token";

/** The token of a request, which is empty if there is none. A text that the program has given needs no waiting. */
export type CurrentToken = string | Promise<string>;

export interface TokenSource {
  current(): CurrentToken;
  /**
   * Whether a new token may help after this error. If so, the next request fetches one.
   * @param used what `current` returned for the refused request
   */
  renews(error: QuorateError, used: CurrentToken | undefined): boolean;
}

/** @param timeoutMs after which a function that has not returned is called again. A Worker drops the call if the request that made it ends */
export function tokenSource(host: Host, token: Token | undefined, timeoutMs: number): TokenSource {
  if (token === undefined || typeof token === "string") return { current: () => token ?? "", renews: () => false };
  /** Shared by all calls; undefined: it is fetched when the next call needs it. */
  let latest: Promise<string> | undefined;
  let overdueAtMs = Infinity;

  return {
    current: () => {
      if (latest && host.monotonicMs() < overdueAtMs) return latest;
      overdueAtMs = host.monotonicMs() + timeoutMs;
      const fetched = fetchToken(token);
      // The earlier call may only be slow.
      const current = Promise.race([fetched, acrossRequests(latest ?? fetched)]);
      latest = current;
      current.then(
        () => latest === current && (overdueAtMs = Infinity),
        () => latest === current && (latest = undefined), // the next call tries again
      );
      return current;
    },
    renews: (error, used) => {
      if (!isTokenRefusal(error) || typeof token !== "function") return false;
      if (latest === used) latest = undefined; // otherwise another call has already replaced it
      return true;
    },
  };
}

/** Waits for a token, which another request may be fetching. @throws the error of the token function; the signal's reason */
export function awaitToken(token: CurrentToken, signal?: AbortSignal): Promise<string> {
  return unlessAborted(acrossRequests(Promise.resolve(token)), signal);
}

async function fetchToken(token: Token): Promise<string> {
  try {
    // JavaScript callers may pass null for no token.
    return (typeof token === "function" ? await token() : token) ?? "";
  } catch (thrown) {
    const error = withSubrequestLimit(thrown);
    if (isPrerenderInterrupt(error)) throw error;
    if (isQuorateError(error) && !isTransient(error)) throw error; // such as a wrong password
    throw errUnreachable(TOKEN_SOURCE, error); // so nothing was sent
  }
}
