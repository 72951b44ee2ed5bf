/**
 * One request and its reply on the direct path: implements the routes' exchange interface on `node:http`, without Fetch objects.
 *
 * The common case is cheap: a body that arrives in one piece is decoded once and handled before the stream's end is announced, and a reply
 * is one write of head and body. After the exchange, nothing is retained except by the handlers of streams.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { SMALL_REQUEST_BYTES } from "../../adapters/node-turns/large-requests.ts";
import { type Bytes, EMPTY } from "../../core/bytes/bytes.ts";
import { addPiece, joinBytes } from "../../core/bytes/chunks.ts";
import {
  type ApiReply,
  type ApiRequest,
  type ReplySink,
  type RequestSource,
  REQUEST_ID,
  addressOf,
  traceIdOf,
} from "../../core/api/http/exchange.ts";
import type { PageRequest } from "../../core/api/http/page-guard.ts";
import { isQuorateError } from "../../core/errors.ts";
import { bodyTooLargeReply, internalErrorReply, noRoomReply, slowBodyReply } from "../../core/api/http/pages.ts";
import { Reservation, type MemoryBudget } from "../../core/flow/memory-budget.ts";
import { type TableRoute, countReply } from "../../core/api/http/route-table.ts";
import { deadPeers } from "../connections/dead-peers.ts";
import type { DirectPath } from "./http-listener.ts";
import { LINGER_MS } from "../limits.ts";
import { hasLeft } from "./half-closed.ts";
import { isCondition } from "./fast-path-request.ts";
import { overrideClose } from "../../adapters/node-internals/node-internals.ts";

export class HttpExchange implements ApiRequest {
  readonly method: string;
  readonly path: string;
  readonly query: string;
  readonly chunks?: AsyncIterable<Uint8Array>;
  body: Bytes = EMPTY;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #route: TableRoute;
  readonly #direct: DirectPath;
  /** The announced length of the body; NaN if it was not announced. */
  #length = 0;
  /** The body so far, and its length. */
  readonly #pieces: Bytes[] = [];
  #arrived = 0;
  /** null unless it comes in several parts. */
  #reservation: Reservation | null = null;
  #dispatched = false;
  /** 0: not dispatched. */
  #dispatchedMs = 0;
  /** Ends the turn of a large request. */
  #endTurn: (() => void) | null = null;
  /** Lets the pipelined requests behind it begin. Not called if the connection ends with this one. */
  #letOthersOn: (() => void) | null = null;
  /** Whether they wait for its reply. */
  #keepsOrder = false;
  /** When the wait for the body began, in ticks of the listener's timeout check. */
  waitingSince = 0;

  constructor(
    request: IncomingMessage,
    response: ServerResponse,
    route: TableRoute,
    direct: DirectPath,
    at: { path: string; query: string },
  ) {
    this.method = request.method!;
    this.path = at.path;
    this.query = at.query;
    this.#request = request;
    this.#response = response;
    this.#route = route;
    this.#direct = direct;
    if (route.kind === "stream") this.chunks = chunksOf(request);
  }

  header(name: string): string | undefined {
    return headerOf(this.#request, name);
  }

  get room(): MemoryBudget {
    return this.#direct.room;
  }

  get certificateName(): string | undefined {
    return this.#direct.certificateNameOf(this.#request);
  }

  get source(): RequestSource {
    const request = `${this.method} ${this.path}`;
    const traceId = traceIdOf(this.header("traceparent"));
    return { from: addressOf(this.#request.socket), request, requestId: this.header(REQUEST_ID), traceId };
  }

  /** Reads the body, unless the route streams it, and calls the handler. Never throws. */
  run(): void {
    if (this.#route.kind === "stream") return this.#dispatch();
    const announced = this.header("content-length");
    if (announced === undefined && this.header("transfer-encoding") === undefined) return this.#dispatch();
    this.#length = announced === undefined ? Number.NaN : Number(announced);
    if (this.#length === 0) return this.#dispatch();
    if (this.#length > this.#direct.bodyBytesMax) return this.#refuseBody(bodyTooLargeReply(this.path));
    if (this.#length <= SMALL_REQUEST_BYTES) return this.#read();
    this.#letOthersOn = this.#direct.pipelines.hold(this.#request.socket);
    if (announced === undefined) return this.#read(); // it may turn out to be small
    // This turn is only for what has arrived, so that a slow sender delays nobody.
    this.#direct.largeRequests.run(this.#request.socket, this.#length, (end) => {
      end();
      this.#read();
    });
  }

  #read(): void {
    const request = this.#request;
    this.#direct.waitForBody(this);
    request.on("data", (chunk: Buffer) => this.#chunk(chunk));
    if (Number.isNaN(this.#length)) request.on("end", () => this.#dispatch());
  }

  /** A client that half-closes the connection counts as gone, as for streams. */
  onHangUp(listener: () => void): void {
    const { socket } = this.#request;
    const gone = () => {
      over();
      listener();
    };
    const over = () => {
      socket.off("close", gone);
      socket.off("end", gone);
    };
    // The request object is closed as soon as its body has been read, so the socket is watched.
    if (socket.destroyed || socket.readableEnded) return queueMicrotask(listener);
    socket.once("close", gone);
    socket.once("end", gone);
    this.#response.once("finish", over);
  }

  isGone(): boolean {
    return this.#request.socket.destroyed;
  }

  hasLeft(): boolean {
    return hasLeft(this.#request.socket);
  }

  /** Called by the listener when the body is incomplete after the timeout. */
  bodyOverdue(): void {
    if (!this.#dispatched) this.#refuseBody(slowBodyReply(this.path));
  }

  #chunk(chunk: Buffer): void {
    if (this.#dispatched) return; // the rest of a refused body
    const text = chunk.toString("latin1") as Bytes;
    addPiece(this.#pieces, text, joinBytes);
    this.#arrived += text.length;
    if (this.#arrived === this.#length) return this.#dispatch();
    if (this.#arrived > this.#direct.bodyBytesMax) return this.#refuseBody(bodyTooLargeReply(this.path));
    if (this.#reservation === null) this.#request.once("close", () => this.#dropBody());
    if (!(this.#reservation ??= new Reservation(this.room)).tryGrow(text.length)) this.#refuseBody(noRoomReply(this.path));
  }

  /** Lets go of what has arrived, and ignores the rest. */
  #dropBody(): void {
    this.#dispatched = true;
    this.#direct.bodyDone(this);
    this.#pieces.length = 0;
    this.#reservation?.release();
  }

  /** Refuses the request. The rest of the body is ignored, so the connection cannot be reused. */
  #refuseBody(reply: ApiReply): void {
    this.#dropBody();
    lingerAtEnd(this.#request.socket);
    this.#send({ ...reply, headers: { ...reply.headers, connection: "close" } });
  }

  #dispatch(): void {
    if (this.#dispatched) return;
    this.#dispatched = true;
    this.#dispatchedMs = performance.now();
    if (this.#length !== 0) this.#direct.bodyDone(this);
    this.body = joinBytes(this.#pieces.splice(0));
    this.#reservation?.release();
    if (this.body.length <= SMALL_REQUEST_BYTES) return this.#handle();
    this.#direct.largeRequests.resume(this.#request.socket, this.body.length, (end) => {
      this.#endTurn = end;
      this.#handle();
    });
  }

  #handle(): void {
    try {
      const reply = this.#route.handle(this);
      if (reply instanceof Promise) {
        reply.then(
          (made) => this.#send(made),
          (error: unknown) => this.#fail(error),
        );
      } else this.#send(reply);
    } catch (error) {
      this.#fail(error);
    }
    if (!this.#keepsOrder) this.#letOthersBegin();
  }

  keepOrder(): void {
    this.#keepsOrder = true;
  }

  #letOthersBegin(): void {
    this.#letOthersOn?.();
    this.#letOthersOn = null;
  }

  #fail(error: unknown): void {
    this.#direct.onError(error, this);
    if (this.#response.headersSent) this.#request.destroy();
    else this.#send(internalErrorReply(this.path));
  }

  /** Sends a body only as fast as the client reads it. Always reads the first piece, so that the source can end. */
  async #sendPieces(pieces: AsyncIterable<Bytes>): Promise<void> {
    const response = this.#response;
    try {
      for await (const piece of pieces) {
        if (response.destroyed) return;
        if (!response.write(piece, "latin1")) await roomIn(response);
      }
      response.end();
    } catch (error) {
      // The client must not take what it has for the whole. It was too slow if the error is an expected one.
      if (!isQuorateError(error)) this.#direct.onError(error, this);
      response.destroy();
    }
  }

  #send(reply: ApiReply): void {
    const { status, body } = reply;
    this.#endTurn?.();
    if (this.#keepsOrder) this.#letOthersBegin();
    countReply(this.#route, this, reply, this.#dispatchedMs === 0 ? undefined : (performance.now() - this.#dispatchedMs) / 1_000);
    const response = this.#response;
    if (response.destroyed || this.#request.socket.destroyed) {
      if (typeof body === "function") body(GONE);
      else if (typeof body !== "string") void this.#sendPieces(body);
      return;
    }
    const head = this.#direct.headOf(reply, this.#request, response);
    const requestId = this.header(REQUEST_ID);
    if (requestId !== undefined) head.push(REQUEST_ID, requestId);
    if (typeof body === "string") {
      const bare = this.method === "HEAD" || status === 204 || status === 304; // RFC 9110 section 8.6: no length
      if (!bare) head.push("content-length", String(body.length));
      response.writeHead(status, head);
      response.end(bare ? undefined : body, "latin1");
      if (response.socket === null) this.#direct.buffers.grew(this.#request.socket);
      return;
    }
    response.writeHead(status, head);
    if (typeof body !== "function") return void this.#sendPieces(body);
    response.flushHeaders();
    this.#direct.stream(new ResponseSink(response, this.#request.socket), body);
  }
}

/** Resolves when a reply can take more, or its connection is closed. */
function roomIn(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      response.off("drain", done).off("close", done);
      resolve();
    };
    response.on("drain", done).on("close", done);
  });
}

/**
 * Makes Node keep the connection for a while after its last reply, and ignore what the client still sends. If it were closed at once, the
 * system would reset it, and a client that is still sending would often see an error instead of the reply.
 */
function lingerAtEnd(socket: Socket): void {
  overrideClose(socket, () => {
    socket.end();
    const cut = setTimeout(() => socket.destroy(), LINGER_MS);
    socket.once("close", () => clearTimeout(cut));
  });
}

/** Finds a header in the raw list, which is cheaper than having Node build an object of all headers. @param name in lower case */
export function headerOf(request: IncomingMessage, name: string): string | undefined {
  if (isCondition(name)) return request.headers[name] as string | undefined; // which joins several lines
  const raw = request.rawHeaders;
  for (let at = 0; at < raw.length; at += 2) {
    const found = raw[at]!;
    if (found.length === name.length && (found === name || found.toLowerCase() === name)) return raw[at + 1];
  }
  return undefined;
}

/** What tells from which web page a request comes. */
export function pageRequestOf(request: IncomingMessage, path: string, certificateName: string | undefined): PageRequest {
  return { method: request.method!, path, header: (name) => headerOf(request, name), certificateName };
}

/** The body as it arrives. Ends without an error if the client disconnects, which the sink of the reply reports. */
async function* chunksOf(request: IncomingMessage): AsyncIterable<Uint8Array> {
  try {
    for await (const chunk of request.iterator({ destroyOnReturn: false })) yield chunk as Uint8Array;
  } catch (error) {
    if (!request.destroyed) throw error;
  } finally {
    request.resume(); // behind a rest that nobody reads, the end of the client would not be noticed
  }
}

/** The sink for a handler whose client disconnected before the reply started. */
const GONE: ReplySink = {
  write: () => false,
  onDrain: () => {},
  onClose: (closed) => queueMicrotask(closed),
  end: () => {},
};

/** A streaming reply. As in etcd, a client that half-closes the connection counts as gone. */
export class ResponseSink implements ReplySink {
  readonly #response: ServerResponse;
  readonly #socket: Socket;
  #open = true;
  #closed: (() => void) | null = null;
  #stopMonitoring: (() => void) | undefined;
  /** Set by the listener, to update its list of open streams. */
  onEnded: () => void = () => {};
  readonly #gone = () => {
    this.#close();
    this.#socket.destroy();
  };

  constructor(response: ServerResponse, socket: Socket) {
    this.#response = response;
    this.#socket = socket;
    socket.once("close", this.#gone);
    socket.once("end", this.#gone);
    response.once("error", this.#gone);
    if (socket.destroyed || socket.readableEnded) queueMicrotask(this.#gone); // while the request waited
  }

  write(chunk: Bytes): boolean {
    if (!this.#open || this.#response.destroyed) return false;
    return this.#response.write(chunk, "latin1");
  }

  onDrain(resume: () => void): void {
    this.#response.once("drain", resume);
  }

  closeIfUnacknowledged(timeoutMs: number): void {
    if (this.#open) this.#stopMonitoring = deadPeers.monitor(this.#socket, timeoutMs);
  }

  onClose(closed: () => void): void {
    if (this.#open) this.#closed = closed;
    else queueMicrotask(closed);
  }

  end(): void {
    if (!this.#open) return;
    this.#close();
    if (!this.#response.destroyed) this.#response.end();
  }

  #close(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#socket.off("close", this.#gone);
    this.#socket.off("end", this.#gone);
    this.#response.off("error", this.#gone);
    this.#response.once("error", () => {}); // from a write that was in progress when the client disconnected
    this.onEnded();
    this.#stopMonitoring?.();
    this.#closed?.();
  }
}
