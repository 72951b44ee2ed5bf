/**
 * The fast path for HTTP/1.1: answers regular requests for routes of the table on the socket itself, without Node's request and response
 * objects. With the first request of another kind, the connection is handed over to Node's server, which serves it from then on.
 *
 * Requests of a connection are handled one after another. Replies that are ready in the same turn leave in one write.
 */
import { Buffer } from "node:buffer";

import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { type LargeRequests, SMALL_REQUEST_BYTES } from "../../adapters/node-turns/large-requests.ts";
import {
  type ApiReply,
  type ApiRequest,
  REQUEST_ID,
  type ReplySink,
  type RequestSource,
  addressOf,
  traceIdOf,
} from "../../core/api/http/exchange.ts";
import { internalErrorReply } from "../../core/api/http/pages.ts";
import { Reservation, type MemoryBudget } from "../../core/flow/memory-budget.ts";
import { type TableRoute, countReply } from "../../core/api/http/route-table.ts";
import { type Bytes, EMPTY } from "../../core/bytes/bytes.ts";
import { freeMemory } from "../../core/bytes/free-memory.ts";
import { isQuorateError } from "../../core/errors.ts";
import type { Keeper } from "../connections/connection-buffers.ts";
import { deadPeers } from "../connections/dead-peers.ts";
import { KEEP_ALIVE } from "../limits.ts";
import { STATUS_CODES } from "./node-http.ts";
import { hasLeft } from "./half-closed.ts";
import { type RegularRequest, readRegular, withLineEnds } from "./fast-path-request.ts";
import { httpDate } from "./reply-headers.ts";
import type { Scheduler } from "../../core/flow/scheduler.ts";

/** Longer heads are left to Node, which has limits and timeouts for them. */
const HEAD_BYTES_MAX = 16 * 1024;
/** Larger pieces that arrive are taken in turns, and their memory is freed at once. */
const SMALL_BYTES = 4 * 1024;
/** About the speed at which text gets into the heap, where the garbage collector copies it twice while its request waits. */
const BYTES_PER_MS = 128 * 1024;
/** More is handed to the socket at once, to learn whether the client reads it. */
const OUT_BYTES_MAX = 64 * 1024;
/** The begin of a request that may become a regular one. Others are not waited for, since they may never have an end. */
const BEGIN = /^(?:(?:GET|PUT|POST|DELETE) |[A-Z]{0,6}$)/;
const END_OF_HEAD = "\r\n\r\n";
/** Node's `fetch` closes a connection after 4 s otherwise, so that each renewal of a lease would need a new one. */
const STAYS_OPEN = `Keep-Alive: ${KEEP_ALIVE}\r\n`;

/** What a connection needs from its listener. */
export interface RegularHost {
  /** @returns undefined if the request needs more than its route, so that Node has to handle it */
  routeFor(request: RegularRequest, path: string): TableRoute | undefined;
  /** The lines of the headers of a reply, without those that every reply has. */
  headersOf(reply: ApiReply, path: string): string;
  certificateNameOf(socket: Socket): string | undefined;
  onError(error: unknown, request: Pick<ApiRequest, "method" | "path" | "source">): void;
  readonly room: MemoryBudget;
  readonly scheduler: Scheduler;
  readonly largeRequests: LargeRequests;
  /** Longer bodies are left to Node. */
  readonly bodyBytesMax: number;
  /** Whether the connection has to end after the next reply. */
  readonly isClosing: boolean;
  /** A stream has begun. @returns a function to call when it has ended */
  streams(sink: ReplySink): () => void;
}

export class RegularConnection implements Keeper {
  readonly socket: Socket;
  /** A request whose body is not complete. */
  readonly #reservation: Reservation;
  /** Whether something has arrived or was sent since the last check for timeouts, and the number of that check. */
  hasMoved = false;
  checked = 0;
  readonly #host: RegularHost;
  readonly #toServer: (socket: Socket) => void;
  /** What has arrived and is not handled yet. */
  #text = "";
  #out = "";
  #isBusy = false;
  /** The client does not read its replies. */
  #isBlocked = false;
  /** The client has closed its side. */
  #hasEnded = false;
  /** A small request waits to begin. */
  #isPostponed = false;
  /** Whether a large piece waits in the socket for its turn, or has got it. */
  #piece: "none" | "waiting" | "due" = "none";
  #from: string | undefined;
  /** Ends the turn of a large request. */
  #endTurn: () => void = ignore;
  readonly #data = (chunk: Buffer): void => {
    if (this.#isPostponed) return this.socket.pause().unshift(chunk);
    if (chunk.length > SMALL_BYTES && !this.#mayTake(chunk)) return;
    this.#text += chunk.toString("latin1");
    // Otherwise they fill the memory until the next collection, and the C library keeps it for small things.
    if (chunk.length > SMALL_BYTES && chunk.length === chunk.buffer.byteLength) freeMemory(chunk.buffer);
    this.hasMoved = true;
    if (this.#isBusy || this.#isBlocked) this.socket.pause();
    else this.#next();
  };
  readonly #end = (): void => {
    this.#hasEnded = true;
    if (!this.#isBusy && !this.#isBlocked) this.socket.end();
  };

  /** @param toServer passes the connection to Node's server. What was not handled has been put back */
  constructor(socket: Socket, host: RegularHost, toServer: (socket: Socket) => void) {
    this.socket = socket;
    this.#reservation = new Reservation(host.room);
    this.#host = host;
    this.#toServer = toServer;
    socket.on("data", this.#data);
    socket.on("end", this.#end);
    socket.on("error", ignore); // `close` follows
  }

  get host(): RegularHost {
    return this.#host;
  }

  /** Address and port of the client. The same string for all requests, since whoever looks it up in a table needs its hash. */
  get from(): string | undefined {
    return (this.#from ??= addressOf(this.socket));
  }

  /** Whether nothing is being answered, and no part of a request has arrived. */
  get isIdle(): boolean {
    return !this.isBusy && this.#text === "";
  }

  get keptBytes(): number {
    return this.#text.length;
  }

  get isBusy(): boolean {
    return this.#isBusy || this.#piece !== "none";
  }

  /** Whether it is the turn of a large piece. Otherwise it is put back, and arrives again. */
  #mayTake(chunk: Buffer): boolean {
    const { socket } = this;
    const { scheduler } = this.#host;
    if (this.#piece === "due") this.#piece = "none";
    else if (this.#isBusy || this.#isBlocked || scheduler.tryRun("request")) scheduler.charge("request", chunk.length / BYTES_PER_MS);
    else {
      this.#piece = "waiting";
      socket.pause().unshift(chunk);
      scheduler.enqueue("request", `${socket.remoteAddress} large`, () => {
        scheduler.charge("request", chunk.length / BYTES_PER_MS);
        this.#piece = "due";
        socket.resume();
      });
    }
    return this.#piece === "none";
  }

  /** Handles the requests that have arrived completely. */
  #next(): void {
    while (!this.#isBusy && !this.#isBlocked && this.#text !== "" && !this.socket.destroyed) {
      const text = this.#text;
      const end = text.indexOf(END_OF_HEAD);
      const request = end < 0 || end > HEAD_BYTES_MAX ? undefined : readRegular(text, 0, end);
      if (request === undefined) {
        const mended = withLineEnds(text);
        if (mended !== undefined) {
          this.#text = mended;
          continue;
        }
        if (end < 0 && text.length <= HEAD_BYTES_MAX && BEGIN.test(text)) break;
      }
      if (request === undefined || request.length > this.#host.bodyBytesMax) return this.leave();
      const from = end + END_OF_HEAD.length;
      const to = from + request.length;
      if (text.length < to) {
        if (this.#reservation.tryGrow(text.length - this.#reservation.bytes)) break;
        return this.leave(); // Node's server refuses it
      }
      this.#reservation.release();
      const mark = request.target.indexOf("?");
      const path = mark < 0 ? request.target : request.target.slice(0, mark);
      const route = this.#host.routeFor(request, path);
      if (route === undefined) return this.leave();
      this.#text = text.slice(to);
      const query = mark < 0 ? "" : request.target.slice(mark + 1);
      const exchange = new RegularExchange(request, path, query, text.slice(from, to) as Bytes, this);
      this.#begin(exchange, route);
    }
    this.#flush();
    if (this.#hasEnded && !this.#isBusy && !this.#isBlocked) this.socket.end();
  }

  /** Call this when the socket is closed. It may be kept for seconds, and with it what no limit counts any more. */
  closed(): void {
    this.#reservation.release();
    this.#text = "";
  }

  /** Hands the connection over to Node's server. Called when nothing is being answered. */
  leave(): void {
    const { socket } = this;
    this.#reservation.release();
    this.#flush();
    socket.off("data", this.#data);
    socket.off("end", this.#end);
    socket.off("error", ignore);
    if (socket.destroyed) return;
    if (socket.readableEnded) return void socket.end(); // the client has left in the middle of a request
    socket.pause();
    if (this.#text !== "") socket.unshift(Buffer.from(this.#text, "latin1"));
    this.#text = "";
    this.#toServer(socket);
    socket.resume();
  }

  /** Handles a request, now or in its turn. */
  #begin(exchange: RegularExchange, route: TableRoute): void {
    if (exchange.body.length > SMALL_REQUEST_BYTES) this.#beginLarge(exchange, route);
    else if (this.#host.scheduler.tryRun("request")) this.#handle(exchange, route);
    else this.#enqueue(exchange, route);
  }

  #beginLarge(exchange: RegularExchange, route: TableRoute): void {
    let hasWaited = false;
    this.#isBusy = true;
    this.#host.largeRequests.run(this.socket, exchange.body.length, (end) => {
      this.#endTurn = end;
      this.#handle(exchange, route);
      if (hasWaited) this.#next();
    });
    hasWaited = true;
  }

  #enqueue(exchange: RegularExchange, route: TableRoute): void {
    const { socket } = this;
    this.#isBusy = this.#isPostponed = true;
    if (this.#text !== "") this.#hideEnd();
    this.#host.scheduler.enqueue("request", `${socket.remoteAddress} ${exchange.method}${route.path}`, () => {
      this.#isPostponed = false;
      if (socket.isPaused() && !this.#isBlocked) socket.resume();
      this.#handle(exchange, route);
      this.#next();
    });
  }

  /** A later request may be one for Node's server, which takes no socket that has ended. None ends while a byte is left in it. */
  #hideEnd(): void {
    const socket = this.socket.pause();
    if (socket.readableLength > 0 || socket.readableEnded) return;
    socket.unshift(Buffer.from(this.#text.slice(-1), "latin1"));
    this.#text = this.#text.slice(0, -1);
  }

  #handle(exchange: RegularExchange, route: TableRoute): void {
    this.#isBusy = true;
    const beganMs = performance.now();
    const send = (reply: ApiReply): void => this.#send(exchange, route, reply, beganMs);
    const fail = (error: unknown): void => {
      this.#host.onError(error, exchange);
      send(internalErrorReply(exchange.path));
    };
    try {
      const reply = route.handle(exchange);
      if (!(reply instanceof Promise)) return send(reply);
      void reply
        .then(send)
        .catch(fail)
        .then(() => this.#next());
    } catch (error) {
      fail(error);
    }
  }

  #send(exchange: RegularExchange, route: TableRoute, reply: ApiReply, beganMs: number): void {
    const { status, body } = reply;
    this.#endTurn();
    let head = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? "Unknown"}\r\n${this.#host.headersOf(reply, exchange.path)}`;
    const requestId = exchange.header(REQUEST_ID);
    if (requestId !== undefined) head += `${REQUEST_ID}: ${requestId}\r\n`;
    head += `Date: ${httpDate()}\r\n`;
    countReply(route, exchange, reply, (performance.now() - beganMs) / 1_000);
    exchange.stopWatching();
    const isLast = this.#host.isClosing;
    head += isLast ? "Connection: close\r\n" : STAYS_OPEN;
    if (typeof body === "string") {
      const isBare = status === 204 || status === 304; // RFC 9110 section 8.6: no length
      this.#out += isBare ? `${head}\r\n` : `${head}Content-Length: ${body.length}\r\n\r\n${body}`;
      reply.sent?.();
      if (this.#out.length > OUT_BYTES_MAX) this.#flush();
      return this.#done(isLast);
    }
    this.#out += `${head}Transfer-Encoding: chunked\r\n\r\n`;
    this.#flush();
    const sink = new ChunkedSink(this.socket, typeof body === "function", () => {
      ended();
      this.#done(isLast);
      this.#next();
    });
    const ended = this.#host.streams(sink);
    if (typeof body === "function") body(sink);
    else void this.#sendPieces(exchange, body, sink);
  }

  /** Always reads the first piece, so that the source can end. */
  async #sendPieces(exchange: RegularExchange, pieces: AsyncIterable<Bytes>, sink: ChunkedSink): Promise<void> {
    try {
      for await (const piece of pieces) {
        if (!sink.isOpen) return;
        if (!sink.write(piece)) await sink.room();
      }
      sink.end();
    } catch (error) {
      // The client must not take what it has for the whole. It was too slow if the error is an expected one.
      if (!isQuorateError(error)) this.#host.onError(error, exchange);
      this.socket.destroy();
    }
  }

  #done(isLast: boolean): void {
    this.#isBusy = false;
    this.hasMoved = true;
    if (isLast) {
      this.#flush();
      this.#text = "";
      this.socket.end();
    } else if (this.socket.isPaused() && !this.#isBlocked) this.socket.resume();
  }

  #flush(): void {
    if (this.#out === "") return;
    const out = this.#out;
    this.#out = "";
    if (this.socket.destroyed || this.socket.write(out, "latin1") || this.#isBlocked) return;
    this.#isBlocked = true;
    this.socket.once("drain", () => {
      this.#isBlocked = false;
      this.socket.resume();
      if (!this.#isBusy) this.#next();
    });
  }
}

const ignore = (): void => {};

class RegularExchange implements ApiRequest {
  readonly method: string;
  readonly path: string;
  readonly query: string;
  readonly body: Bytes;
  readonly #fields: readonly string[];
  readonly #connection: RegularConnection;

  constructor({ method, fields }: RegularRequest, path: string, query: string, body: Bytes, connection: RegularConnection) {
    this.method = method;
    this.path = path;
    this.query = query;
    this.body = body;
    this.#fields = fields;
    this.#connection = connection;
  }

  header(name: string): string | undefined {
    const fields = this.#fields;
    for (let at = 0; at < fields.length; at += 2) if (fields[at] === name) return fields[at + 1];
    return undefined;
  }

  get certificateName(): string | undefined {
    return this.#connection.host.certificateNameOf(this.#connection.socket);
  }

  get room(): MemoryBudget {
    return this.#connection.host.room;
  }

  get source(): RequestSource {
    const traceId = traceIdOf(this.header("traceparent"));
    return { from: this.#connection.from, request: `${this.method} ${this.path}`, requestId: this.header(REQUEST_ID), traceId };
  }

  /** A client that half-closes the connection counts as gone, as for streams. */
  onHangUp(listener: () => void): void {
    const { socket } = this.#connection;
    if (socket.destroyed || socket.readableEnded) return queueMicrotask(listener);
    const gone = (): void => {
      this.stopWatching();
      listener();
    };
    this.stopWatching = () => socket.off("close", gone).off("end", gone);
    socket.once("close", gone).once("end", gone);
  }

  /** Called when the reply begins. */
  stopWatching: () => void = ignore;

  isGone(): boolean {
    return this.#connection.socket.destroyed;
  }

  hasLeft(): boolean {
    return hasLeft(this.#connection.socket);
  }
}

/** A reply of unknown length (RFC 9112 section 7.1). */
class ChunkedSink implements ReplySink {
  readonly #socket: Socket;
  readonly #ended: () => void;
  isOpen = true;
  #closed: (() => void) | null = null;
  #stopMonitoring: (() => void) | undefined;
  readonly #gone = (): void => {
    this.#close();
    this.#socket.destroy();
  };

  /** @param isEndless whether a client that half-closes the connection counts as gone, as in etcd @param ended called once */
  constructor(socket: Socket, isEndless: boolean, ended: () => void) {
    this.#socket = socket;
    this.#ended = ended;
    socket.once("close", this.#gone);
    if (isEndless) socket.once("end", this.#gone);
    if (socket.destroyed || (isEndless && socket.readableEnded)) queueMicrotask(this.#gone);
  }

  write(chunk: Bytes): boolean {
    if (!this.isOpen) return false;
    if (chunk === EMPTY) return true; // would be the end
    return this.#socket.write(`${chunk.length.toString(16)}\r\n${chunk}\r\n`, "latin1");
  }

  onDrain(resume: () => void): void {
    this.#socket.once("drain", resume);
  }

  /** Resolves when the reply can take more, or its connection is closed. */
  room(): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        this.#socket.off("drain", done).off("close", done);
        resolve();
      };
      this.#socket.on("drain", done).on("close", done);
    });
  }

  closeIfUnacknowledged(timeoutMs: number): void {
    if (this.isOpen) this.#stopMonitoring = deadPeers.monitor(this.#socket, timeoutMs);
  }

  onClose(closed: () => void): void {
    if (this.isOpen) this.#closed = closed;
    else queueMicrotask(closed);
  }

  end(): void {
    if (!this.isOpen) return;
    if (!this.#socket.destroyed) this.#socket.write("0\r\n\r\n", "latin1");
    this.#close();
  }

  #close(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.#socket.off("close", this.#gone).off("end", this.#gone);
    this.#ended();
    this.#stopMonitoring?.();
    this.#closed?.();
  }
}
