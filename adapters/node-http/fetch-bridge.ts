/**
 * Sends the requests of the server's own listeners through a Fetch application, so that its middleware runs. The transports still read
 * the body and write the reply, so all their limits and timeouts apply.
 */
import { setImmediate as nextIteration } from "node:timers/promises";
import { BufferedResponse } from "../../core/api/http/buffered-response.ts";
import { type DeferredRequest, isDeferred } from "../../core/api/http/deferred-request.ts";
import type { ApiReply, ApiRequest } from "../../core/api/http/exchange.ts";
import type { ConnectionInfo, ListenerLink } from "../../core/api/http/exchange-fetch.ts";
import { methodNotAllowedPage, textPage } from "../../core/api/http/pages.ts";
import type { Interceptor } from "../../core/api/http/pipeline.ts";
import { SinkWriter } from "../../core/api/http/sink-writer.ts";
import type { Exchange } from "../../core/api/http/transport.ts";
import { type Bytes, EMPTY, fromUint8Array, toUint8Array } from "../../core/bytes/bytes.ts";

export interface FetchApplication extends Pick<Interceptor, "isActive"> {
  /** @param connection must be passed on to `serveFetch` */
  fetch(request: Request | DeferredRequest, connection: ConnectionInfo): Response | Promise<Response>;
}

/** Headers that the transport sets itself. */
const FRAMING = new Set(["connection", "content-length", "date", "keep-alive", "transfer-encoding"]);
/** Methods that a `Request` cannot have. */
const FORBIDDEN_METHOD = /^(?:CONNECT|TRACE|TRACK)$/i;
/** What a `Request` is certain to accept unchanged. */
const PLAIN_METHOD = /^(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)$/;
const PLAIN_NAME = /^[a-z\d_-]+$/;
const PLAIN_VALUE = /^(?! )[ -~]*$(?<! )/;

/** Returns the interceptor of a pipeline for an application. */
export function fetchBridge(application: FetchApplication): Interceptor {
  return { isActive: () => application.isActive(), handle: (exchange, abort) => forward(application, exchange, abort) };
}

async function forward(application: FetchApplication, exchange: Exchange & ApiRequest, abort: (error: unknown) => void): Promise<ApiReply> {
  const hungUp = new AbortController();
  const request = toRequest(exchange, hungUp);
  if (request === undefined) return FORBIDDEN_METHOD.test(exchange.method) ? methodNotAllowedPage() : textPage(400, "400 Bad Request\n");
  exchange.onHangUp?.(() => hungUp.abort());
  // Only streams need this signal, and aborting one is expensive.
  let finished: AbortController | undefined;
  let isFinished = false;
  const finish = (): void => {
    isFinished = true;
    finished?.abort();
  };
  const listener: ListenerLink = {
    exchange,
    finished: () => (isFinished ? AbortSignal.abort() : (finished ??= new AbortController()).signal),
  };
  let onSocket: ApiReply["onSocket"];
  // Node's `Response` cannot have status 101, so middleware sees 200.
  const upgrade: ConnectionInfo["upgrade"] = (open) => ((onSocket = open), new Response(null));
  const { isSecure, certificateName, from, canUpgrade } = exchange;
  let isStreaming = false;
  try {
    const response = await application.fetch(request, {
      isSecure,
      certificateName,
      from,
      listener,
      upgrade: canUpgrade ? upgrade : undefined,
    });
    const buffered = response instanceof BufferedResponse ? response : undefined;
    const fields = buffered?.untouchedHeaders ?? [...response.headers].flat();
    const head = {
      status: response.status,
      headers: {},
      finalHeaders: fields.filter((_, at) => !FRAMING.has(fields[at - (at % 2)]!)),
    };
    if (onSocket !== undefined && response.ok) return { ...head, status: 101, body: EMPTY, onSocket };
    if (buffered?.untouchedBody !== undefined) return { ...head, body: buffered.untouchedBody };
    const body = await readResponse(response, (isComplete) => {
      finish();
      // This also keeps `request` alive: its signal stops following ours once it has been garbage-collected.
      if (!isComplete && !(isDeferred(request) ? hungUp : request).signal.aborted) hungUp.abort();
    });
    isStreaming = typeof body !== "string";
    if (typeof body === "string" || listener.isFinite === true) return { ...head, body };
    return {
      ...head,
      body: (sink) => {
        if (listener.ackTimeoutMs !== undefined) sink.closeIfUnacknowledged?.(listener.ackTimeoutMs);
        const writer = new SinkWriter(sink);
        writer.onClose(() => void body.return!());
        writer.writeAll(body).catch(abort);
      },
    };
  } finally {
    if (!isStreaming) finish(); // middleware may have discarded a stream
  }
}

/** @returns undefined if the Fetch API cannot represent the request */
function toRequest(exchange: Exchange, hungUp: AbortController): Request | DeferredRequest | undefined {
  const { method, path, query, fields, chunks } = exchange;
  if (!path.startsWith("/") && method !== "OPTIONS") return undefined;
  const host = exchange.header("host") ?? "";
  // The host must not change the path. Clients of Unix sockets send all kinds of text in it.
  const authority = /^[\w.:[\]-]+$/.test(host) && URL.canParse(`http://${host}`) ? host : "localhost";
  // A URL would turn a backslash into a slash and cut off a fragment, which would change the key.
  const target = ((path.startsWith("/") ? path : "/") + (query === "" ? "" : `?${query}`)).replace(/[\\#]/g, encodeURIComponent);
  const hasBody = method !== "GET" && method !== "HEAD" && (chunks !== undefined || exchange.body !== EMPTY);
  const url = `${exchange.isSecure ? "https" : "http"}://${authority}${target}`;
  const bytes = hasBody ? exchange.body : EMPTY;
  const build = (): Request => {
    const body = hasBody ? (chunks === undefined ? toUint8Array(bytes) : streamOf(chunks)) : null;
    const headers = new Headers();
    for (let at = 0; at < fields.length; at += 2) headers.append(fields[at]!, fields[at + 1]!);
    headers.set("host", host); // the allowlist must never see the substitute
    return new Request(url, { method, headers, body, signal: hungUp.signal, duplex: "half" } as RequestInit);
  };
  try {
    if (chunks !== undefined || !PLAIN_METHOD.test(method) || !arePlain(fields, host)) return build();
    let request: Request | undefined;
    return { method, url: new URL(url).href, fields, body: bytes, hungUp, toRequest: () => (request ??= build()) };
  } catch {
    return undefined;
  }
}

/** Whether the `Request` would have exactly these headers. */
function arePlain(fields: readonly string[], host: string): boolean {
  let hasHost = false;
  for (let at = 0; at < fields.length; at += 2) {
    if (!PLAIN_NAME.test(fields[at]!) || !PLAIN_VALUE.test(fields[at + 1]!)) return false;
    if (fields[at] === "host") hasHost = fields[at + 1] === host;
  }
  return hasHost;
}

function streamOf(chunks: AsyncIterable<Uint8Array>): ReadableStream<Uint8Array> {
  const iterator = chunks[Symbol.asyncIterator]();
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    const { done, value } = await iterator.next();
    if (done === true) controller.close();
    else controller.enqueue(value);
  };
  return new ReadableStream({ pull, cancel: () => void iterator.return?.() }, { highWaterMark: 0 });
}

/**
 * Returns the whole body if it is one chunk that is available at once, so that it is sent with its length. Otherwise returns its chunks.
 * @param onEnd called when those are exhausted, fail or are cancelled
 */
async function readResponse({ body }: Response, onEnd: (isComplete: boolean) => void): Promise<Bytes | AsyncIterableIterator<Bytes>> {
  if (body === null) return EMPTY;
  const reader: ReadableStreamDefaultReader<Uint8Array> = body.getReader();
  const ahead = [reader.read(), reader.read()];
  const [first, second] = (await Promise.race([Promise.all(ahead), nextIteration()])) ?? [];
  if (second?.done === true) return first?.value === undefined ? EMPTY : fromUint8Array(first.value);
  let isComplete = false;
  // Not a generator, whose `return` would wait for a pending read.
  const chunks: AsyncIterableIterator<Bytes> = {
    [Symbol.asyncIterator]: () => chunks,
    next: async () => {
      const { done, value } = await (ahead.shift() ?? reader.read()).catch((error: unknown) => (onEnd(false), Promise.reject(error)));
      isComplete = done;
      return done ? chunks.return!() : { done, value: fromUint8Array(value) };
    },
    return: async () => {
      reader.cancel().catch(() => {}); // `next` reports errors
      onEnd(isComplete);
      return { done: true, value: undefined };
    },
  };
  return chunks;
}
