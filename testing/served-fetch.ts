/** Answers the requests of `services.fetch` with a test's function, as `fetch` and a server would. */
import { unlessAborted } from "../core/recipes/scope.ts";
import type { Handler } from "./test-network.ts";

const REDIRECT_STATUSES = new Set([301, 302, 303, 307, 308]);
/** As in the Fetch standard. */
const REDIRECTS_MAX = 20;

/** @param handlerAt returns undefined for an address that the test does not control */
export async function servedFetch(handlerAt: (url: URL) => Handler | undefined, address: string, init: RequestInit): Promise<Response> {
  const headers = new Headers(init.headers);
  let url = new URL(address);
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
    const handler = handlerAt(url);
    if (handler === undefined) return fetch(url, { ...init, headers });
    const request = new Request(url, { ...init, headers });
    const response = await unlessAborted(Promise.resolve(handler(request)), init.signal ?? request.signal);
    const location = REDIRECT_STATUSES.has(response.status) ? response.headers.get("location") : null;
    // `services.fetch` follows only the redirects of reads, so there is no body to send again.
    if (location === null || request.redirect === "manual") return response;
    if (request.redirect === "error") throw new TypeError("unexpected redirect");
    const next = new URL(location, url);
    if (next.origin !== url.origin) for (const name of ["authorization", "proxy-authorization", "cookie"]) headers.delete(name);
    url = next;
  }
  throw new TypeError("too many redirects");
}

/** Stands in for a server that has stopped. */
export function refuseConnection(): never {
  throw Object.assign(new TypeError("connection refused"), { code: "ECONNREFUSED" });
}
