/** Turns the arguments of `services.fetch` into the request that an instance gets. */
import { whenAborted } from "../../core/recipes/when-aborted.ts";
import { isSafeMethod } from "../transport/send-once.ts";
import { resetAcceptEncoding } from "./content-encoding.ts";

/** A request that can be sent more than once. */
export interface PreparedRequest {
  readonly url: URL;
  readonly init: RequestInit & { readonly headers: Headers };
  readonly signal: AbortSignal | undefined;
  readonly isSafe: boolean;
}

/** @throws the signal's reason */
export async function prepareRequest(input: string | URL | Request, given: RequestInit = {}): Promise<PreparedRequest> {
  const isUrl = typeof input === "string" || input instanceof URL;
  const request = new Request(isUrl ? new URL(input, "http://service.invalid").href : input, given);
  const { method } = request;
  const isSafe = isSafeMethod(method);
  const headers = new Headers(request.headers);
  // In a forwarded request, these describe the previous connection.
  for (const name of ["host", "connection", "keep-alive", "transfer-encoding", "expect"]) headers.delete(name);
  resetAcceptEncoding(headers);
  const signal = given.signal ?? (isUrl ? undefined : input.signal);
  const body = await bufferBody(request, signal);
  // A connection refused after a redirect would look as if the write had not been sent.
  const redirect = !isSafe && request.redirect === "follow" ? "manual" : request.redirect;
  const init = { ...given, method, headers, redirect, body: body.byteLength === 0 ? null : body };
  return { url: new URL(request.url), init, signal, isSafe };
}

/** Unlike `arrayBuffer()`, cancels the body when the signal fires. @throws the signal's reason */
async function bufferBody(request: Request, signal: AbortSignal | undefined): Promise<ArrayBuffer> {
  // Firefox has no `body` on a request.
  if (signal === undefined || !request.body) return request.arrayBuffer();
  const reader = request.body.getReader();
  const unlink = whenAborted(signal, () => void reader.cancel(signal.reason).catch(() => {})); // the read reports a failed body
  try {
    const chunks: Uint8Array<ArrayBuffer>[] = [];
    for (let next = await reader.read(); !next.done; next = await reader.read()) chunks.push(next.value as Uint8Array<ArrayBuffer>);
    return await new Blob(chunks).arrayBuffer();
  } finally {
    unlink();
    signal.throwIfAborted(); // a canceled body is incomplete, whether its read has ended or failed
  }
}

/** Appends the path and query to those of the instance. No path can change the host. */
export function resolveUrl(base: string, { pathname, search }: URL): string {
  const url = new URL(base);
  url.pathname = url.pathname.replace(/\/$/, "") + pathname;
  url.search = url.search === "" ? search : url.search + search.replace("?", "&");
  return url.href;
}
