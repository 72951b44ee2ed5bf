/** Turns the arguments of `services.fetch` into the request that an instance gets. */
import { isSafeMethod } from "../transport/send-once.ts";
import { resetAcceptEncoding } from "./content-encoding.ts";
import { type GatewayOptions, forwardHeaders } from "./gateway/headers.ts";
import { abortsChunkedBody, streamsWithLength } from "./upload-runtimes.ts";
import { BUFFERED_BYTES_MAX, Upload } from "./upload.ts";

/** Completes a path to the URL that `Request` needs. */
const NO_ORIGIN = "http://service.invalid";

/** The options of `services.fetch` that change a request. */
export interface SendOptions {
  readonly custom: ((url: string, init: RequestInit) => Response | Promise<Response>) | undefined;
  readonly gateway: GatewayOptions | undefined;
}

/** A request that can be sent more than once. */
export interface PreparedRequest {
  readonly url: URL;
  readonly init: RequestInit & { readonly headers: Headers };
  readonly signal: AbortSignal | undefined;
  /** Whether it changes nothing, and its body can be sent any number of times. */
  readonly isSafe: boolean;
  /** Whether the caller has asked for an error instead of a redirect. */
  readonly refusesRedirects: () => boolean;
  /** Replaces the body in `init` if that is streamed. */
  readonly upload: Upload | undefined;
}

/** @throws the signal's reason */
export async function prepareRequest(
  input: string | URL | Request,
  given: RequestInit = {},
  options: SendOptions,
): Promise<PreparedRequest> {
  const request = requestOf(input, given);
  const { method } = request;
  const isRead = isSafeMethod(method);
  const url = new URL(request.url);
  const headers = headersToSend(request, url, options.gateway);
  const signal = given.signal ?? (isUrl(input) ? undefined : input.signal);

  // Other servers drop the body of such a request. workerd keeps it, but its `fetch` fails, which would count against the instance.
  const dropsBody = options.gateway !== undefined && forbidsBody(method);
  const upload = dropsBody ? undefined : uploadOf(request, headers, signal);
  const hasBody = upload !== undefined || !forbidsBody(method);
  const body = hasBody ? await bufferBody(request, upload, bufferLimit(isRead, headers, options)) : null;
  const isStreamed = body === "streamed";

  // The edge runtime of Next.js appends the length of a buffer to this header, and then refuses the result.
  const runtimeAddsLength = !isStreamed && "EdgeRuntime" in globalThis;
  if (dropsBody || runtimeAddsLength) headers.delete("content-length");
  // A gateway reads the mode only after a redirect, because that makes @hono/node-server build a whole `Request`.
  const redirect = options.gateway ? "manual" : redirectMode(request, isRead);
  return {
    url,
    init: { ...given, method, headers, redirect, body: isStreamed || !body?.byteLength ? null : body },
    signal,
    isSafe: isRead && !isStreamed,
    refusesRedirects: () => request.redirect === "error",
    upload: isStreamed ? upload : undefined,
  };
}

/** The headers of a request, without those that an instance must not get, and with those that a gateway adds. */
function headersToSend(request: Request, url: URL, gateway: GatewayOptions | undefined): Headers {
  const headers = new Headers(request.headers);
  // In a forwarded request, these describe the previous connection.
  for (const name of ["host", "connection", "keep-alive", "transfer-encoding", "expect"]) headers.delete(name);
  if (gateway) forwardHeaders(headers, url.origin === NO_ORIGIN ? undefined : url, gateway);
  else resetAcceptEncoding(headers);
  return headers;
}

function uploadOf({ body }: Request, headers: Headers, signal: AbortSignal | undefined): Upload | undefined {
  if (!body) return undefined;
  const isLarge = (statedLength(headers) ?? 0) > BUFFERED_BYTES_MAX;
  return new Upload(body, signal, isLarge);
}

/** @returns the whole body, unless it is too large for that */
async function bufferBody(request: Request, upload: Upload | undefined, bytesMax: number): Promise<ArrayBuffer | "streamed"> {
  if (upload) return (await upload.buffer(bytesMax)) ?? "streamed";
  return request.arrayBuffer(); // Firefox has no `body` on a request
}

/** The size above which a body is streamed. */
function bufferLimit(isRead: boolean, headers: Headers, options: SendOptions): number {
  // A read may go to two instances at once. But anyone can send a gateway an OPTIONS request of any size.
  const needsWholeBody = isRead && options.gateway === undefined;
  return !needsWholeBody && mayStream(headers, options) ? BUFFERED_BYTES_MAX : Infinity;
}

/** A write does not follow redirects: a connection refused after one would look as if it had not been sent. */
const redirectMode = ({ redirect }: Request, isRead: boolean): Request["redirect"] =>
  isRead || redirect === "error" ? redirect : "manual";

const isUrl = (input: string | URL | Request): input is string | URL => typeof input === "string" || input instanceof URL;

/** Combines the two arguments of `fetch`. */
function requestOf(input: string | URL | Request, given: RequestInit): Request {
  if (isUrl(input)) return new Request(new URL(input, NO_ORIGIN).href, given);
  // Copying a request is expensive, and only needed to apply options or to take its body.
  if (forbidsBody(input.method) && Object.keys(given).length === 0) return input;
  try {
    return new Request(input, given);
  } catch (error) {
    if (input.bodyUsed && (given.body ?? null) === null) throw error;
    // Next.js passes its request in a `Proxy`, which lacks the private fields that Node reads. Invalid arguments fail here again.
    const { url, method, headers, redirect } = input;
    const replacesBody = given.body !== undefined && given.body !== null;
    const members = { method, headers, redirect, body: replacesBody ? null : input.body, duplex: "half" };
    return new Request(new Request(url, members), given);
  }
}

const forbidsBody = (method: string): boolean => method === "GET" || method === "HEAD";

/** Outside a gateway, an instance may rely on getting a length, and a custom function on getting a buffer. */
function mayStream(headers: Headers, { gateway, custom }: SendOptions): boolean {
  const hasLength = statedLength(headers) !== undefined;
  if (gateway !== undefined) return hasLength || abortsChunkedBody();
  return hasLength && streamsWithLength() && custom === undefined;
}

/** The `Content-Length`, if there is a valid one. */
export function statedLength(headers: Headers): number | undefined {
  const text = headers.get("content-length") ?? "";
  return /^\d+$/.test(text) ? Number(text) : undefined;
}

/** Appends the path and query to those of the instance. No path can change the host. */
export function resolveUrl(base: string, { pathname, search }: URL): string {
  const url = new URL(base);
  url.pathname = url.pathname.replace(/\/$/, "") + pathname;
  url.search = url.search === "" ? search : url.search + search.replace("?", "&");
  return url.href;
}
