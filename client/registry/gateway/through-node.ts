/** Forwards a request with `node:http`, which leaves headers and bodies as they are. */
import { encodingsOf } from "../../transport/node/decompression.ts";
import { type Outgoing, exchange } from "../../transport/node/exchange.ts";
import { mayBypassFetch } from "../../transport/node/untouched-fetch.ts";
import { type PreparedRequest, statedLength } from "../service-request.ts";
import { describeDecoded, hasByteRanges } from "../content-encoding.ts";
import { withReadableText } from "./compressed-text.ts";
import type { GatewayOptions } from "./headers.ts";
import type { Route } from "./location.ts";
import { allowsBody, publicResponse } from "./public-response.ts";

/** Any other option, such as `dispatcher`, is meant for `fetch`. */
const KNOWN_OPTIONS: ReadonlySet<string> = new Set(["method", "headers", "body", "redirect", "signal", "duplex"]);

/** Whether `forwardThroughNode` may send this request now. */
export function canForwardThroughNode({ init }: PreparedRequest): boolean {
  return Object.keys(init).every((name) => KNOWN_OPTIONS.has(name)) && mayBypassFetch();
}

/** Makes one attempt. @returns undefined if it would have to decompress a part of a file @throws what `fetch` would throw */
export async function forwardThroughNode(
  request: PreparedRequest,
  route: Route,
  { compressed = false }: GatewayOptions,
  cancellation: AbortSignal | undefined,
): Promise<Response | undefined> {
  const { method = "GET" } = request.init;
  const outgoing: Outgoing = { method, ...contentOf(request, compressed), signal: request.signal, cancellation };
  const { message, body: received } = await exchange(new URL(route.sentUrl), outgoing);
  const { statusCode: status, statusMessage: statusText, rawHeaders } = message;
  try {
    const headers = new Headers();
    for (let at = 0; at < rawHeaders.length; at += 2) headers.append(rawHeaders[at]!, rawHeaders[at + 1]!);
    const hasBody = method !== "HEAD" && allowsBody(status);
    if (!hasBody) received.close(); // Node expects a body after status 205
    // Middleware that replaces a body keeps its headers, so by default they must not state an encoding.
    const encodings = compressed ? [] : encodingsOf(headers.get("content-encoding"));
    // For zstd, Node drops all frames but the first, and Node 22 does not notice data that ends early.
    if (encodings.length > 0 && !encodings.includes("zstd")) {
      if (hasByteRanges(status, headers)) {
        received.close();
        return undefined;
      }
      describeDecoded(headers);
      return publicResponse({ status, statusText, headers, body: hasBody ? received.stream(encodings) : null }, route);
    }
    // A stream costs more than the rest of a small response.
    const body = hasBody ? (received.arrived() ?? received.stream([])) : null;
    const response = publicResponse({ status, statusText, headers, body }, route);
    return hasBody && headers.has("content-encoding") ? withReadableText(response) : response;
  } catch (error) {
    received.close(); // `Response` refuses a status above 599
    throw error;
  }
}

function contentOf({ init, upload }: PreparedRequest, keepsEncoding: boolean): Pick<Outgoing, "headers" | "body"> {
  const headers = Object.fromEntries(init.headers);
  // A response that had to be decompressed would lose its strong ETag, which `If-Match` needs.
  if (!keepsEncoding) headers["accept-encoding"] = "identity";
  if (upload === undefined) return { headers, body: init.body ? new Uint8Array(init.body as ArrayBuffer) : undefined };
  const length = statedLength(init.headers);
  if (length === undefined) delete headers["content-length"];
  return { headers, body: upload.open(length) };
}
