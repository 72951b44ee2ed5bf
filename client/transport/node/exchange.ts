/**
 * Sends one request with `node:http`, which takes about half the CPU time of `fetch`. It adds no headers but those of the connection,
 * decompresses nothing, and never repeats or redirects a request. Its timeouts and errors are those of `fetch`: see never-sent.ts.
 */
import { whenAborted } from "../../../core/recipes/when-aborted.ts";
import { agentFor, closeUnusedSince, noteLifetime, untilPolled } from "./connections.ts";
import { type ClientRequest, type IncomingMessage, builtIn } from "./modules.ts";
import { ReceivedBody } from "./received-body.ts";

const CONNECT_MS = 10_000;
const SILENCE_MS = 300_000;

export interface Outgoing {
  readonly method: string;
  /** With names in lower case. A stream must have the length that they state, if any. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | ReadableStream<Uint8Array> | undefined;
  readonly signal: AbortSignal | null | undefined;
}

export interface Received {
  readonly message: IncomingMessage;
  readonly body: ReceivedBody;
}

/** Only for use if `mayBypassFetch`. @throws TypeError whose cause is the error of the connection; the signal's reason */
export async function exchange(url: URL, outgoing: Outgoing): Promise<Received> {
  const { body, signal } = outgoing;
  await untilPolled();
  signal?.throwIfAborted();
  const { request, closeOthers } = openRequest(url, outgoing);
  return new Promise((resolve, reject) => {
    let received: ReceivedBody | undefined;
    let connectTimer: ReturnType<typeof setTimeout> | undefined;
    const stop = (error: unknown): void => {
      if (received === undefined && request.reusedSocket) closeOthers();
      reject(error as Error);
      received?.fail(error);
      request.destroy();
    };
    const fail = (cause: unknown): void => stop(new TypeError(received ? "terminated" : "fetch failed", { cause }));
    const unlink = whenAborted(signal ?? undefined, () => stop(signal!.reason));
    const send = (): void => {
      clearTimeout(connectTimer);
      if (body === undefined || ArrayBuffer.isView(body)) request.end(body);
      else upload(body, request).catch(fail);
    };

    request.on("socket", (socket) => {
      if (request.reusedSocket) return send();
      // Nothing is written before that, so that a failed handshake is not reported as a failed write.
      socket.once(url.protocol === "https:" ? "secureConnect" : "connect", send);
      connectTimer = setTimeout(() => fail(errTimeout("UND_ERR_CONNECT_TIMEOUT", `no connection to ${url.host}`)), CONNECT_MS);
    });
    request.on("response", (message) => {
      const { socket } = message;
      received = new ReceivedBody(message, () => request.destroy());
      message.on("end", () => {
        noteLifetime(socket, message);
        unlink(); // a caller that aborts when it is done would close a connection that can be kept
        if (!request.writableFinished) void closeUnlessSent(request);
      });
      resolve({ message, body: received });
    });
    request.on("timeout", () => fail(errTimeout(`UND_ERR_${received ? "BODY" : "HEADERS"}_TIMEOUT`, `no data from ${url.host}`)));
    // After the headers, the response itself reports whether it is incomplete.
    request.on("error", (error) => received ?? fail(error));
    request.on("close", () => {
      unlink();
      clearTimeout(connectTimer);
      if (received === undefined) fail(new Error("the connection was closed without a response"));
    });
  });
}

/** Ends an upload for which the server has not waited. TLS confirms a write only after the next poll, which may bring the response first. */
async function closeUnlessSent(request: ClientRequest): Promise<void> {
  if (request.writableEnded) await untilPolled();
  if (!request.writableFinished) request.destroy();
}

/** @returns also a function that closes the connections which stay idle during the request */
function openRequest(url: URL, { method, headers: given, body }: Outgoing): { request: ClientRequest; closeOthers: () => void } {
  const scheme = url.protocol === "https:" ? "https" : "http";
  const address = { host: url.hostname.replace(/^\[|\]$/g, ""), port: url.port || (scheme === "https" ? "443" : "80") };
  const headers = framed(given, body);
  const path = url.pathname + url.search;
  const agent = agentFor(scheme, address);
  // Not `http.request`, which libraries wrap to send everything through their proxy.
  const request = new (builtIn("http").ClientRequest)({
    ...address,
    protocol: url.protocol,
    method,
    path,
    headers,
    agent,
    timeout: SILENCE_MS,
  });
  const startMs = Date.now();
  return { request, closeOthers: () => closeUnusedSince(agent, address, startMs) };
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

const errTimeout = (code: string, what: string): Error => Object.assign(new Error(`timeout: ${what}`), { code });
