/** The Fetch transport: `Request` in, `Response` out. Request bodies are read up to a limit; streaming replies have backpressure. */
import { type Bytes, EMPTY, fromUint8Array, toUint8Array } from "../../bytes/bytes.ts";
import { appendChunk, joinBytes } from "../../bytes/chunks.ts";
import { type QuorateError, isQuorateError } from "../../errors.ts";
import { whenAborted } from "../../recipes/when-aborted.ts";
import type { Access } from "./access.ts";
import { BufferedResponse } from "./buffered-response.ts";
import { type DeferredRequest, isDeferred } from "./deferred-request.ts";
import type { ApiReply, ApiRequest, ReplySink } from "./exchange.ts";
import { bodyTooLargeReply } from "./pages.ts";
import type { Pipeline } from "./pipeline.ts";
import { type HeaderList, ReplyHeaders } from "./reply-headers.ts";
import type { TextSocket } from "./text-socket.ts";
import { Exchange, isBodiless } from "./transport.ts";
import { writingLines } from "./line-chunks.ts";

/** What a host knows about the connection of a request. */
export interface ConnectionInfo {
  /** Whether the connection uses TLS. */
  readonly isSecure: boolean;
  /** See `Credentials`. */
  readonly certificateName?: string | undefined;
  /** Address and port of the client. */
  readonly from?: string | undefined;
  /** Opens a WebSocket, after the request has passed all checks. Omitted if the host cannot. */
  readonly upgrade?: ((onSocket: (socket: TextSocket) => void) => Response | Promise<Response>) | undefined;
  /** Called when a stream such as a watch begins. @returns a function that is called when it has ended */
  readonly onStream?: () => () => void;
  readonly listener?: ListenerLink;
  /** Whether the request certainly has passed no middleware: see `ApiRequest.serveSubrequest`. */
  readonly isDirect?: boolean;
}

/** Carries what `Request` and `Response` cannot, between one of the server's own listeners and the store behind the middleware. */
export interface ListenerLink {
  readonly exchange: Pick<ApiRequest, "isGone" | "hasLeft" | "whenReading" | "requestBudget">;
  /** Returns a signal that fires when the listener no longer reads the response. */
  finished(): AbortSignal;
  /** Set by the store: whether its reply ends by itself, unlike a watch. */
  isFinite?: boolean;
  /** Set by the store: see `ReplySink.closeIfUnacknowledged`. */
  ackTimeoutMs?: number;
}

/** Unread bytes at which `write` reports a slow reader, and what a small chunk counts as. */
const WAITING_BYTES = 256 * 1024;
const CHUNK_BYTES_MIN = WAITING_BYTES / 16;

/** Path and query of a URL as sent, still encoded. */
export function pathAndQuery(url: string): { path: string; query: string } {
  const start = url.indexOf("/", url.indexOf("://") + 3);
  if (start < 0) return { path: "/", query: "" };
  const hash = url.indexOf("#", start);
  const whole = hash < 0 ? url.slice(start) : url.slice(start, hash);
  const mark = whole.indexOf("?");
  return mark < 0 ? { path: whole, query: "" } : { path: whole.slice(0, mark), query: whole.slice(mark + 1) };
}

/** Returns the origin of a URL, such as `http://host:port`. */
export const originOf = (url: string): string => url.slice(0, url.indexOf("/", url.indexOf("://") + 3));

/** The same request to another path of the same host. As a relative URL, the path `//a` would be the host `a`. @param path encoded */
export function atPath(request: Request, path: string): Request {
  const { query } = pathAndQuery(request.url);
  return new Request(originOf(request.url) + path + (query === "" ? "" : `?${query}`), request);
}

/**
 * Puts the part of the path that `atPath` has left out in front of a `Location`, so that it leads back to the same store.
 * @param base such as `/store`; empty if nothing was left out
 */
export function withBase(response: Response, base: string): Response {
  const location = response.headers.get("location");
  if (base === "" || location?.startsWith("/") !== true) return response;
  const headers = new Headers(response.headers);
  headers.set("location", base + location);
  return new Response(response.body, { status: response.status, headers });
}

/** Answers a request. @param connection what the host knows about it, if anything */
export async function serveFetch(pipeline: Pipeline, request: Request | DeferredRequest, connection?: ConnectionInfo): Promise<Response> {
  const exchange = new FetchExchange(request, connection);
  const destination = connection?.isDirect === true ? pipeline.route(exchange) : pipeline.routeToStore(exchange);
  if ("status" in destination) pipeline.reply(exchange, destination);
  else {
    const refusal = destination.kind === "stream" ? exchange.streamBody() : await exchange.readBody(pipeline.bodyBytesMax);
    if (refusal === undefined) pipeline.handle(exchange, destination);
    else pipeline.reply(exchange, refusal);
  }
  return exchange.response;
}

/** Converts a reply that a host makes without a store, with the same headers as the pipeline would add. */
export function toResponse(reply: ApiReply, request: Request, access: Access): Response {
  const exchange = new FetchExchange(request, undefined);
  return exchange.toResponse(reply, new ReplyHeaders(access).of(exchange, reply));
}

class FetchExchange extends Exchange {
  readonly fields: readonly string[];
  readonly isSecure: boolean;
  readonly from: string | undefined;
  readonly certificateName: string | undefined;
  readonly whenReading: ApiRequest["whenReading"];
  requestBudget: ApiRequest["requestBudget"];
  readonly response: Promise<Response>;
  readonly #request: Request | DeferredRequest;
  readonly #upgrade: ConnectionInfo["upgrade"];
  readonly #onStream: ConnectionInfo["onStream"];
  readonly #listener: ListenerLink | undefined;
  #resolve!: (response: Response | Promise<Response>) => void;

  constructor(request: Request | DeferredRequest, connection: ConnectionInfo | undefined) {
    super(request.method, request.url);
    this.fields = isDeferred(request) ? request.fields : fieldsOf(request);
    this.isSecure = connection?.isSecure === true;
    this.from = connection?.from;
    this.certificateName = connection?.certificateName;
    this.whenReading = connection?.listener?.exchange.whenReading;
    this.response = new Promise((resolve) => (this.#resolve = resolve));
    this.#request = request;
    this.#upgrade = connection?.upgrade;
    this.#onStream = connection?.onStream;
    this.#listener = connection?.listener;
  }

  get #signal(): AbortSignal {
    return (isDeferred(this.#request) ? this.#request.hungUp : this.#request).signal;
  }

  override get canUpgrade(): boolean {
    return this.#upgrade !== undefined && this.method === "GET" && this.header("upgrade")?.toLowerCase() === "websocket";
  }

  onHangUp(listener: (why?: QuorateError) => void): void {
    const signal = this.#signal;
    whenAborted(signal, () => listener(isQuorateError(signal.reason) ? signal.reason : undefined));
  }

  isGone(): boolean {
    return this.#listener?.exchange.isGone?.() ?? this.#signal.aborted;
  }

  hasLeft(): boolean {
    return this.#listener?.exchange.hasLeft?.() ?? this.isGone();
  }

  /** @returns the refusal if the body is too large or incomplete */
  async readBody(bytesMax: number): Promise<ApiReply | undefined> {
    try {
      // A listener has already applied the limit to a deferred request.
      const body = isDeferred(this.#request) ? this.#request.body : await readBody(this.#request, bytesMax);
      this.body = body ?? EMPTY;
      return body === undefined ? bodyTooLargeReply(this.path) : undefined;
    } catch {
      return { status: 400, headers: {}, body: EMPTY }; // the client disconnected, which is not an error of the server
    }
  }

  streamBody(): undefined {
    this.requestBudget = this.#listener?.exchange.requestBudget; // only here, because a listener has already reserved memory for a whole body
    this.chunks = this.#chunks();
  }

  async *#chunks(): AsyncIterable<Uint8Array> {
    const { body } = isDeferred(this.#request) ? this.#request.toRequest() : this.#request;
    try {
      if (body !== null) yield* readChunks(body);
    } catch {
      return; // the client disconnected, which the sink of the reply reports
    } finally {
      // A listener then discards the rest. Other hosts might close the connection before the reply is sent.
      if (this.#listener !== undefined) body?.cancel().catch(() => {});
    }
  }

  write(reply: ApiReply, headers: HeaderList): void {
    this.#resolve(reply.onSocket === undefined ? this.toResponse(reply, headers) : this.#upgrade!(reply.onSocket));
  }

  abort(): void {
    this.#resolve(new Response(null, { status: 500 }));
  }

  toResponse({ status, body, isLines }: ApiReply, list: HeaderList): Response {
    const listener = this.#listener;
    if (listener !== undefined) listener.isFinite = typeof body !== "function";
    if (listener !== undefined && typeof body === "string") {
      // For the threshold of compression middleware. Hono keeps the header when middleware replaces the body, and only our own listeners
      // correct it then.
      if (body !== EMPTY) list = [...list, "content-length", String(body.length)];
      if (BufferedResponse.isUsable) return new BufferedResponse(isBodiless(this.method, status) ? EMPTY : body, status, list);
    }
    const headers = new Headers();
    for (let at = 0; at < list.length; at += 2) headers.set(list[at]!, list[at + 1]!);
    if (typeof body === "string") {
      // The host would add a content type to an empty body.
      return new Response(body === EMPTY || isBodiless(this.method, status) ? null : toUint8Array(body), { status, headers });
    }
    // Compression middleware would hold back the events of a watch until its buffer is full.
    if (typeof body === "function" && this.header("accept-encoding") !== undefined) headers.append("cache-control", "no-transform");
    const isHead = this.method === "HEAD";
    const hungUp = isHead ? AbortSignal.abort() : (listener?.finished() ?? this.#signal);
    const stream =
      typeof body === "function"
        ? streamOf((sink) => body(isLines ? writingLines(sink) : sink), hungUp, listener, this.#onStream?.())
        : streamOfChunks(body, hungUp);
    // On Node, the signal of a request stops following its source once the request has been garbage-collected.
    streamRequests.set(stream, this.#request);
    return new Response(isHead ? null : stream, { status, headers });
  }
}

const streamRequests = new WeakMap<ReadableStream, Request | DeferredRequest>();

function fieldsOf({ headers, url }: Request): string[] {
  const fields: string[] = [];
  headers.forEach((value, name) => fields.push(name, value));
  // A request that was created in this process has its host only in the URL.
  if (!headers.has("host")) fields.push("host", new URL(url).host);
  return fields;
}

/** Reads a stream to its end. */
export async function* readChunks(stream: ReadableStream<Uint8Array>): AsyncIterable<Uint8Array> {
  const reader = stream.getReader();
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      yield value;
    }
  } finally {
    reader.releaseLock();
  }
}

/** Reads the body of a request. @returns undefined if it exceeds the limit @throws the host's error if the client disconnects */
export async function readBody(request: Request, bytesMax: number): Promise<Bytes | undefined> {
  if (request.body === null) return EMPTY;
  if (Number(request.headers.get("content-length")) > bytesMax) return undefined;
  // Not with `arrayBuffer`, which on Node keeps an object for each chunk, however small.
  const chunks: Bytes[] = [];
  let bytes = 0;
  for await (const chunk of readChunks(request.body)) {
    if ((bytes += chunk.length) > bytesMax) return undefined;
    appendChunk(chunks, fromUint8Array(chunk), joinBytes);
  }
  return joinBytes(chunks);
}

/** Reads the next chunk when the client is ready for it. @param hungUp see `streamOf` */
function streamOfChunks(chunks: AsyncIterable<Bytes>, hungUp: AbortSignal): ReadableStream<Uint8Array> {
  const reading = chunks[Symbol.asyncIterator]();
  whenAborted(hungUp, () => void reading.return?.());
  return new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { done, value } = await reading.next();
      if (done === true && hungUp.aborted) controller.error(hungUp.reason);
      else if (done === true) controller.close();
      else controller.enqueue(toUint8Array(value));
    },
    cancel: async () => void (await reading.return?.()),
  });
}

/** @param hungUp fires when the client disconnects, for hosts that do not cancel the stream then (workerd), or when the host ends it */
function streamOf(
  write: (sink: ReplySink) => void,
  hungUp: AbortSignal,
  listener: ListenerLink | undefined,
  onEnd?: () => void,
): ReadableStream<Uint8Array> {
  let resume: (() => void) | undefined;
  let closed: (() => void) | undefined;
  let open = true;
  const close = (): void => {
    if (!open) return;
    open = false;
    onEnd?.();
    closed?.();
  };
  return new ReadableStream<Uint8Array>(
    {
      start(controller) {
        const end = (): void => {
          if (!open) return;
          controller.close();
          close();
        };
        whenAborted(hungUp, end);
        write({
          write(chunk) {
            if (!open) return false;
            controller.enqueue(toUint8Array(chunk));
            return (controller.desiredSize ?? 0) > 0;
          },
          onDrain: (then) => void (resume = then),
          onClose: (then) => (open ? void (closed = then) : queueMicrotask(then)),
          end,
          ...(listener && { closeIfUnacknowledged: (timeoutMs) => void (listener.ackTimeoutMs = timeoutMs) }),
        });
      },
      pull() {
        const then = resume;
        resume = undefined;
        then?.();
      },
      cancel: close,
    },
    // A listener has its own buffers, which count against a memory budget.
    { highWaterMark: listener === undefined ? WAITING_BYTES : CHUNK_BYTES_MIN, size: ({ length }) => Math.max(length, CHUNK_BYTES_MIN) },
  );
}
