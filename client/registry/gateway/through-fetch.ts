/** Limits what `fetch` changes in a forwarded request and its response. docs/internals/services.md lists what remains. */
import { isNode } from "../../transport/node/modules.ts";
import { describeDecoded, hasByteRanges, resetAcceptEncoding, wasDecoded } from "../content-encoding.ts";
import type { Route } from "./location.ts";
import { publicResponse } from "./public-response.ts";

const CONDITIONS = ["if-match", "if-modified-since", "if-none-match", "if-range", "if-unmodified-since"];
/** An entry of `Accept-Encoding` that workerd can decompress for `text()`. */
const KNOWN_TO_WORKERS = /^(gzip|br|identity)\s*(;|$)/i;
/**
 * `fetch` would decompress a response, which then loses the strong ETag that `If-Match` needs. With the plain word, Deno would not
 * decompress a response that is compressed all the same.
 */
const NO_COMPRESSION = "identity;q=1";

/** workerd decompresses a body only if the program reads it, and compresses whatever it sends with a `Content-Encoding`. */
const keepsEncoding = (isCustom: boolean): boolean => !isCustom && "WebSocketPair" in globalThis;

/** Returns the headers to pass to `fetch`. @param isCustom whether that is the program's own function */
export function headersForFetch(forwarded: Headers, isCustom: boolean): Headers {
  const headers = new Headers(forwarded);
  if (keepsEncoding(isCustom)) {
    resetAcceptEncoding(headers);
    const accepted = (forwarded.get("accept-encoding") ?? "").split(/\s*,\s*/).filter((entry) => KNOWN_TO_WORKERS.test(entry));
    if (accepted.length > 0) headers.set("accept-encoding", accepted.join(", "));
  } else {
    headers.set("accept-encoding", NO_COMPRESSION);
  }
  // Node would add `no-cache`, to which servers such as Express never answer 304. Its option against that enables the cache of Next.js.
  const getsNoCache = isNode() && !headers.has("cache-control") && CONDITIONS.some((name) => headers.has(name));
  if (getsNoCache) headers.set("cache-control", "max-age=0");
  return headers;
}

/**
 * Copies a response of `fetch` for the caller.
 * @param sent the headers of its request @returns undefined if `fetch` decompresses a part of a file
 */
export function publicResponseOfFetch(response: Response, route: Route, sent: Headers, isCustom: boolean): Response | undefined {
  const { status, statusText, body } = response;
  if (status === 101) return response; // a copy would lose the WebSocket
  const headers = new Headers(response.headers);
  if (!keepsEncoding(isCustom) && wasDecoded(response, sent)) {
    if (hasByteRanges(status, headers)) return void body?.cancel().catch(() => {}); // it may have failed already
    describeDecoded(headers);
  }
  return publicResponse({ status, statusText, headers, body }, route);
}
