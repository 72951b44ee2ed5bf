/**
 * Connects the routes to the Fetch API: `Request` in, `Response` out. Runtimes with the Fetch API use it directly, and the Node runtime
 * uses it for requests that it does not route itself.
 *
 * Bodies are read up to a limit and refused beyond it. Streaming replies are pulled by the reader; `write` reports when the reader is slow.
 */
import { type Bytes, EMPTY, fromUint8Array, toUint8Array } from "../../bytes/bytes.ts";
import { addPiece, joinBytes } from "../../bytes/chunks.ts";
import { type QuorateError, isQuorateError } from "../../errors.ts";
import { whenAborted } from "../../recipes/when-aborted.ts";
import type { Access } from "./access.ts";
import {
  type ApiReply,
  type ApiRequest,
  type ConnectionFacts,
  REQUEST_ID,
  type ReplySink,
  type RequestSource,
  traceIdOf,
} from "./exchange.ts";
import { bodyTooLargeReply, internalErrorReply } from "./pages.ts";
import { type TableRoute, countReply } from "./route-table.ts";

export interface FetchBinding {
  readonly access: Access;
  /** Maximum size of a request body. */
  readonly bodyBytesMax: number;
  /** Called with the error that a handler threw. The client gets a reply with status 500. */
  readonly onError: (error: unknown, request: Pick<ApiRequest, "method" | "path" | "source">) => void;
  /** Without it, durations are not measured. */
  readonly monotonicMs?: (() => number) | undefined;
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

/** Answers a request with its route. Never rejects. @param connection what the host knows about it, if anything */
export async function answerFetch(
  route: TableRoute,
  request: Request,
  binding: FetchBinding,
  connection: ConnectionFacts | undefined,
): Promise<Response> {
  const { path, query } = pathAndQuery(request.url);
  const { method, headers } = request;
  const header = (name: string): string | undefined => headers.get(name) ?? undefined;
  const beganMs = binding.monotonicMs?.();
  let reply: ApiReply;
  try {
    const { signal } = request;
    const onHangUp = (listener: (why?: QuorateError) => void): void =>
      void whenAborted(signal, () => listener(isQuorateError(signal.reason) ? signal.reason : undefined));
    reply = await answer(
      route,
      request,
      {
        method,
        path,
        query,
        header,
        certificateName: connection?.certificateName,
        source: sourceOf(request, path, connection),
        body: EMPTY,
        onHangUp,
        isGone: () => request.signal.aborted,
        whenReading: connection?.whenReading,
        room: connection?.room,
      },
      binding,
    );
  } catch (error) {
    binding.onError(error, { method, path, source: sourceOf(request, path, connection) });
    reply = internalErrorReply(path);
  }
  countReply(route, { method, query }, reply, binding.monotonicMs && (binding.monotonicMs() - beganMs!) / 1_000);
  return toResponse(reply, request, binding);
}

function sourceOf({ method, headers }: Request, path: string, connection: ConnectionFacts | undefined): RequestSource {
  const header = (name: string): string | undefined => headers.get(name) ?? undefined;
  const traceId = traceIdOf(header("traceparent"));
  return { from: connection?.from, request: `${method} ${path}`, requestId: header(REQUEST_ID), traceId };
}

/** Reply to a client that has disconnected, which nobody will read. */
const BROKEN_OFF: ApiReply = { status: 400, headers: {}, body: EMPTY };

async function answer(route: TableRoute, sent: Request, request: ApiRequest, binding: FetchBinding): Promise<ApiReply> {
  if (route.kind === "stream") return await route.handle({ ...request, chunks: chunksOf(sent) });
  let body: Bytes | undefined;
  try {
    body = await readBody(sent, binding.bodyBytesMax);
  } catch {
    return BROKEN_OFF; // the client disconnected; this is not an error of the server
  }
  return body === undefined ? bodyTooLargeReply(request.path) : await route.handle({ ...request, body });
}

/** The body as it arrives. Ends without an error if the client disconnects, because the sink of the reply reports that. */
async function* chunksOf(request: Request): AsyncIterable<Uint8Array> {
  if (request.body === null) return;
  try {
    yield* readChunks(request.body);
  } catch {
    return; // see BROKEN_OFF
  }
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
  const pieces: Bytes[] = [];
  let bytes = 0;
  for await (const chunk of readChunks(request.body)) {
    if ((bytes += chunk.length) > bytesMax) return undefined;
    addPiece(pieces, fromUint8Array(chunk), joinBytes);
  }
  return joinBytes(pieces);
}

/** Converts a reply to a `Response`, with the CORS headers of the policy. */
export function toResponse(reply: ApiReply, request: Request, binding: FetchBinding): Response {
  const { status, body } = reply;
  const headers = binding.access.headersFor(reply, request.headers.get("origin") ?? undefined, pathAndQuery(request.url).path);
  const requestId = request.headers.get(REQUEST_ID);
  if (requestId !== null) headers[REQUEST_ID] = requestId;
  if (typeof body === "string") {
    // The host would add a content type to an empty body.
    const bare = request.method === "HEAD" || status === 204 || status === 304 || body === EMPTY;
    return new Response(bare ? null : toUint8Array(body), { status, headers });
  }
  const hungUp = request.method === "HEAD" ? AbortSignal.abort() : request.signal; // Hono drops that body without cancelling it
  return new Response(typeof body === "function" ? streamOf(body, hungUp) : streamOfPieces(body, hungUp), { status, headers });
}

/** Reads the next piece when the client has room for it. @param hungUp see `streamOf` */
function streamOfPieces(pieces: AsyncIterable<Bytes>, hungUp: AbortSignal): ReadableStream<Uint8Array> {
  const reading = pieces[Symbol.asyncIterator]();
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
function streamOf(write: (sink: ReplySink) => void, hungUp: AbortSignal): ReadableStream<Uint8Array> {
  let resume: (() => void) | undefined;
  let closed: (() => void) | undefined;
  let open = true;
  const close = (): void => {
    if (!open) return;
    open = false;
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
        });
      },
      pull() {
        const then = resume;
        resume = undefined;
        then?.();
      },
      cancel: close,
    },
    { highWaterMark: WAITING_BYTES, size: ({ length }) => Math.max(length, CHUNK_BYTES_MIN) },
  );
}
