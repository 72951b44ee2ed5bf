/**
 * Sends one request with `node:http`, which takes about half the CPU time of `fetch`. It adds no headers but those of the connection,
 * decompresses nothing, and never repeats or redirects a request. Its timeouts and errors are those of `fetch`: see never-sent.ts.
 */
import { whenAborted } from "../../../core/recipes/when-aborted.ts";
import { eitherSignal } from "../either-signal.ts";
import { closeUnusedSince, hasKept, keepAfter, takeKept, untilPolled } from "./kept-connections.ts";
import { type ClientRequest, type IncomingMessage, type Socket, builtIn } from "./modules.ts";
import { newConnection } from "./new-connections.ts";
import { errTimeout } from "./open-socket.ts";
import { outsideRequests } from "./outside-requests.ts";
import { ReceivedBody } from "./received-body.ts";

const SILENCE_MS = 300_000;

/** How many connections have had their response, and will be kept once their last write is confirmed. */
let unconfirmedWrites = 0;

export interface Outgoing {
  readonly method: string;
  /** With names in lower case. A stream must have the length that they state, if any. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | ReadableStream<Uint8Array> | undefined;
  readonly signal: AbortSignal | null | undefined;
  /** Has the same effect as `signal`. Listening to both is much cheaper than combining them. */
  readonly cancellation?: AbortSignal | undefined;
}

export interface Received {
  readonly message: IncomingMessage;
  readonly body: ReceivedBody;
}

/** Only for use if `mayBypassFetch`. @throws TypeError whose cause is the error of the connection; the signal's reason */
export async function exchange(url: URL, outgoing: Outgoing): Promise<Received> {
  const { origin } = url;
  if (hasKept(origin) || unconfirmedWrites > 0) await untilPolled();
  throwIfAborted(outgoing);
  const kept = takeKept(origin);
  const socket = kept ?? (await newConnection(origin, eitherSignal(outgoing.signal ?? undefined, outgoing.cancellation)));
  const startMs = Date.now();
  try {
    return await exchangeOn(socket, url, outgoing);
  } catch (error) {
    socket.destroy();
    if (kept !== undefined) closeUnusedSince(origin, startMs);
    throw error;
  }
}

function throwIfAborted({ signal, cancellation }: Outgoing): void {
  signal?.throwIfAborted();
  cancellation?.throwIfAborted();
}

/** @returns a function that unsubscribes */
function whenEitherAborted({ signal, cancellation }: Outgoing, listener: (reason: unknown) => void): () => void {
  const unlinkSignal = whenAborted(signal ?? undefined, () => listener(signal!.reason));
  const unlinkCancellation = whenAborted(cancellation, () => listener(cancellation!.reason));
  return () => {
    unlinkSignal();
    unlinkCancellation();
  };
}

/** Uses an open connection until the response has ended, and then keeps or closes it. */
function exchangeOn(socket: Socket, url: URL, outgoing: Outgoing): Promise<Received> {
  const { body } = outgoing;
  return new Promise((resolve, reject) => {
    throwIfAborted(outgoing);
    // On Node 24.3, a pooled HTTP parser retains the context in which it was last used.
    const request = outsideRequests(requestOn, socket, url, outgoing);
    let received: ReceivedBody | undefined;
    /** Once the request is over, the connection may belong to another. */
    let isOver = false;
    // Not `request.destroy`, which would drop the unread part of a response that has arrived.
    const close = (): void => void (isOver || socket.destroy());
    const stop = (error: unknown): void => {
      reject(error as Error);
      received?.fail(error);
      close();
    };
    const fail = (cause: unknown): void => stop(new TypeError(received ? "terminated" : "fetch failed", { cause }));
    const timeOut = (): void => fail(errTimeout(`UND_ERR_${received ? "BODY" : "HEADERS"}_TIMEOUT`, `no data from ${url.host}`));
    const unlink = whenEitherAborted(outgoing, stop);

    socket.setTimeout(SILENCE_MS);
    socket.on("timeout", timeOut);
    request.on("response", (message) => {
      received = new ReceivedBody(message, close);
      message.on("end", () => {
        unlink(); // a caller that aborts when it is done would close a connection that can be kept
        socket.once("free", () => keepAfter(url.origin, socket, message));
        if (!request.writableFinished) void closeUnlessSent(request, close);
      });
      resolve({ message, body: received });
    });
    // After the headers, the response itself reports whether it is incomplete. The socket may have failed before the request listened.
    request.on("error", (error) => received ?? fail(socket.errored ?? error));
    request.on("close", () => {
      isOver = true;
      unlink();
      socket.off("timeout", timeOut);
      if (received === undefined) fail(new Error("the connection was closed without a response"));
    });
    if (body === undefined || ArrayBuffer.isView(body)) request.end(body);
    else upload(body, request).catch(fail);
  });
}

/** Ends an upload for which the server has not waited. TLS confirms a write only after the next poll, which may bring the response first. */
async function closeUnlessSent(request: ClientRequest, close: () => void): Promise<void> {
  if (request.writableEnded) {
    unconfirmedWrites++;
    await untilPolled();
    unconfirmedWrites--;
  }
  if (!request.writableFinished) close();
}

function requestOn(socket: Socket, url: URL, { method, headers, body }: Outgoing): ClientRequest {
  // Not `http.request`, which libraries wrap to send everything through their proxy.
  return new (builtIn("http").ClientRequest)({
    method,
    path: url.pathname + url.search,
    // Without an agent, Node would ask the server to close the connection.
    headers: { host: url.host, connection: "keep-alive", ...framed(headers, body) },
    createConnection: () => socket,
  });
}

/** States how the body ends. A length that differs from it would corrupt the next request on the connection. */
function framed(headers: Outgoing["headers"], body: Outgoing["body"]): Outgoing["headers"] {
  const hasLength = "content-length" in headers;
  if (body === undefined) return hasLength ? { ...headers, "content-length": "0" } : headers;
  if (ArrayBuffer.isView(body)) return { ...headers, "content-length": String(body.length) };
  return hasLength ? headers : { ...headers, "transfer-encoding": "chunked" };
}

/** Reads the next chunk when the previous one is written. It leaves the stream open if the request ends first: see `Upload.cancel`. */
async function upload(body: ReadableStream<Uint8Array>, request: ClientRequest): Promise<void> {
  const reader = body.getReader();
  while (!request.destroyed) {
    const { done, value } = await reader.read();
    if (done) return request.end();
    await new Promise<void>((resolve) => request.write(value, resolve));
  }
}
