/** Scoped tokens. A token's holder can derive a narrower one without contacting the server. */
import { errConnectionLost, isQuorateError } from "../../core/errors.ts";
import { type Duration, milliseconds } from "../../core/recipes/durations.ts";
import { isTransient } from "../../core/recipes/retry.ts";
import { attenuate, readToken } from "../../core/tokens/scoped-token.ts";

import type { Fetch } from "../transport/http-store.ts";
import { timeAt } from "../transport/store-clock.ts";
import { uncached } from "../transport/uncached.ts";
import { parseProblem } from "../wire/v1.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

export { TOKEN_VERBS } from "../../core/tokens/scope.ts";
export { type AllowedRequest, type Restriction, attenuate, isScopedToken, readToken } from "../../core/tokens/scoped-token.ts";

/** Options of `presign`. */
export interface PresignOptions {
  /** A scoped token that permits the request. */
  token: string;
  /** Method of the request. Default `GET`. */
  method?: "GET" | "PUT" | "POST" | "PATCH" | "DELETE";
  /** How long the link is valid, by the store's clock if a client in this process has contacted the store. Default 5 min. */
  ttl?: Duration;
}

/** The beginning of a path that selects the store, such as `/ns/orders`. The store itself sees only the rest. */
function basePathOf(path: string): string {
  return /^(?:\/ns\/[^/]+|.*?(?=\/v[123]\/))/.exec(path)?.[0] ?? "";
}

/**
 * Creates a URL with which anyone can make exactly this request until it expires.
 * @param url the URL of the request, including the query, on the server that issued the token
 * @throws QuorateError `badField`
 */
export async function presign(url: string, options: PresignOptions): Promise<string> {
  refuseUnknown("presign", options, ["token", "method", "ttl"]);
  const { token, method = "GET", ttl = "5m" } = options;
  const link = new URL(url);
  const basePath = basePathOf(link.pathname);
  const exp = Math.floor((timeAt(link.origin + basePath) + milliseconds(ttl, "ttl")) / 1_000);
  const narrow = await attenuate(token, {
    act: { method: method.toUpperCase(), path: link.pathname.slice(basePath.length) + link.search },
    exp,
  });
  return `${link.origin}${link.pathname}${link.search === "" ? "?" : `${link.search}&`}token=${narrow}`;
}

/**
 * Revokes a token and all tokens derived from it. No other credential is needed. Resolves only if the store confirms that the token no longer
 * works. That includes one that has expired, whose jobs keep running until it is revoked with other credentials.
 * @param url the URL of the store that issued the token, with its namespace, or several as in `QUORATE_URL`
 * @throws QuorateError `connectionLost` if the response is not from the store; the server's error; the error of `fetch`
 */
export async function revokeToken(url: string, token: string, send: Fetch = (input, init) => fetch(input, init)): Promise<void> {
  const body = JSON.stringify(revocationOf(token));
  const [first, ...others] = `${url}`.split(/,\s*(?=https?:)/);
  const { origin, pathname } = new URL(first!);
  const store = origin + basePathOf(pathname);
  try {
    const reply = await send(
      `${store}/v1/tokens/revoke`,
      uncached({ method: "POST", headers: { authorization: `Bearer ${token}` }, body }),
    );
    const error = parseProblem(await reply.text());
    if (reply.status !== 204) throwUnlessEnded(error ?? errConnectionLost(store, `unexpected response ${reply.status}`));
  } catch (error) {
    const isRefusal = isQuorateError(error) && !isTransient(error);
    if (isRefusal || others.length === 0) throw error;
    return revokeToken(others.join(), token, send);
  }
}

/** The body of a request that revokes a token. @throws QuorateError `badField` unless it is a scoped token */
export function revocationOf(token: string): { readonly token: string } {
  readToken(`${token}`);
  return { token };
}

/** Throws the error of a revocation. A refusal alone proves nothing: the token may be valid in another store, or for another request. */
export function throwUnlessEnded(error: unknown): void {
  if (!isQuorateError(error) || error.details["ended"] !== true) throw error;
}
