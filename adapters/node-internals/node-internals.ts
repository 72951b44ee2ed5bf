/**
 * Everything that patches a socket's methods or uses an undocumented property of Node. Node may change these in any release, so
 * `npm run test:node` runs the tests of this folder on the oldest and the newest supported version.
 *
 * Replacement methods are shared between sockets where possible, because closures would cost memory per connection.
 */
import { Buffer } from "node:buffer";
import type { Server as HttpServer, ServerResponse } from "node:http";
import type { Server, Socket } from "node:net";
import type { SecureContext, SecureContextOptions, Server as TlsServer, TLSSocket } from "node:tls";
import type { Scheduler } from "../../core/flow/scheduler.ts";
import type { MemoryBudget } from "../../core/flow/memory-budget.ts";

const SCHEDULER = Symbol("scheduler");

interface InternalSocket extends Socket {
  readonly _parent?: InternalSocket | null;
  readonly _handle?: { readonly writeQueueSize?: number; readonly bytesWritten?: number; _consumed?: boolean } | null;
  readonly _httpMessage?: ServerResponse | null;
  _rejectUnauthorized?: boolean;
  /** Set by `throttleClose`. */
  [SCHEDULER]?: Scheduler;
}

type Done = (error?: Error | null) => void;

const internal = (socket: Socket): InternalSocket => socket;
const unpatched = (socket: Socket): Socket => Object.getPrototypeOf(socket) as Socket;

/**
 * Makes a response whose head has been sent write its body as it is, so that the caller can frame the chunks.
 * @returns a function that undoes this, to be called before `end`; undefined if the body is not chunked, or the runtime is not Node
 */
export function takeOverChunking(response: ServerResponse): (() => void) | undefined {
  const isNode = process.versions["deno"] === undefined && process.versions["bun"] === undefined;
  if (!isNode || !response.chunkedEncoding) return undefined;
  response.chunkedEncoding = false;
  return () => void (response.chunkedEncoding = true);
}

/** The plain socket below a TLS socket. */
export const tcpSocketOf = (socket: Socket): Socket | undefined => internal(socket)._parent ?? undefined;

/** The response that owns an HTTP/1 connection. Node assigns it to one at a time, in request order. */
export const currentResponseOf = (socket: Socket): ServerResponse | undefined => internal(socket)._httpMessage ?? undefined;

/** A value that changes whenever the kernel accepts data. Only the handle knows how much of a partial write is left. */
export function writeProgressOf(socket: Socket): string {
  const handle = internal(tcpSocketOf(socket) ?? socket)._handle;
  return `${handle?.bytesWritten} ${handle?.writeQueueSize}`;
}

/**
 * Call before an HTTP server gets a socket whose bytes were put back. Deno's parser would read the handle directly, and unlike Node's it
 * never stops doing so, so new bytes could overtake those.
 */
export function parseFromStream(socket: Socket): void {
  const handle = internal(socket)._handle;
  if (handle && process.versions["deno"] !== undefined) handle._consumed = true;
}

/** Lets a client that half-closes its connection after a request still receive the response. */
export function allowHalfOpenRequests(server: HttpServer): void {
  Object.assign(server, { httpAllowHalfOpen: true });
}

/** Applies `allowPartialTrustChain`, which TLS servers ignore, by replacing the server's context. */
export function trustPartialChains(server: TlsServer, options: SecureContextOptions): void {
  const inner = server as TlsServer & { _sharedCreds?: SecureContext; readonly sessionIdContext?: string };
  if (inner._sharedCreds === undefined || options.allowPartialTrustChain !== true) return;
  inner._sharedCreds = process.getBuiltinModule("node:tls").createSecureContext({ ...options, sessionIdContext: inner.sessionIdContext });
}

/** Makes a server emit connections with invalid certificates instead of closing them. OpenSSL still refuses clients without one. */
export function deferVerification(server: TlsServer): void {
  // This is the first event that carries the socket, and it precedes Node's decision.
  server.on("keylog", (_, socket) => (internal(socket)._rejectUnauthorized = false));
}

/** Calls a function when a server's handshake has ended, before Node checks the client's certificate, which discards the rest of its chain. */
export function beforeVerification(server: TlsServer, listener: (socket: TLSSocket) => void): void {
  function onSecure(this: TLSSocket): void {
    listener(this);
  }
  // A handshake has several of these events.
  server.on("keylog", (_, socket) => socket.off("secure", onSecure).prependOnceListener("secure", onSecure));
}

/** Whether Node has left it to the caller to close this connection if its certificate is invalid. */
export const isVerificationDeferred = (socket: TLSSocket): boolean => internal(socket)._rejectUnauthorized === false;

/**
 * Schedules a socket's EOF and close. When a proxy restarts, Node would otherwise close all its connections in one iteration, which takes
 * about a second for ten thousand. `socket.destroyed` is still set at once.
 */
export function throttleClose(socket: Socket, scheduler: Scheduler): Socket {
  return Object.assign(socket, { [SCHEDULER]: scheduler, push: throttledPush, _destroy: throttledDestroy });
}

function throttledPush(this: InternalSocket, chunk: unknown, encoding?: BufferEncoding): boolean {
  if (chunk !== null || this[SCHEDULER]?.tryRun("connection") !== false) return unpatched(this).push.call(this, chunk, encoding);
  this[SCHEDULER].enqueue("connection", "end", () => {
    if (this.destroyed) return;
    unpatched(this).push.call(this, null);
    this.read(0); // as Node does, so that a socket without readers ends too
  });
  return false;
}

function throttledDestroy(this: InternalSocket, error: NodeJS.ErrnoException | null, done: Done): void {
  const destroy = (): void => unpatched(this)._destroy.call(this, error, done);
  // Node throws if data arrives for a destroyed socket. After a failed read, only TLS can have data left.
  const mayReceive = !this.readableEnded && (error?.syscall !== "read" || "encrypted" in this);
  if (mayReceive || this[SCHEDULER]!.tryRun("connection")) destroy();
  else this[SCHEDULER]!.enqueue("connection", "close", destroy);
}

/** Notified as soon as data or EOF enters a socket's buffers, even while the socket is paused. */
export interface BufferObserver {
  received(socket: Socket): void;
  ended(socket: Socket): void;
  wrote(socket: Socket): void;
}

/** Returns a function that attaches the observer to a socket. Call it after `throttleClose`. */
export function observeBuffers(observer: BufferObserver): (socket: Socket) => void {
  const methods = {
    push(this: Socket, chunk: unknown, encoding?: BufferEncoding): boolean {
      const wantsMore = throttledPush.call(this, chunk, encoding);
      if (chunk === null) observer.ended(this);
      else observer.received(this);
      return wantsMore;
    },
    write(this: Socket, chunk: string | Uint8Array, encoding?: BufferEncoding, done?: Done): boolean {
      const wantsMore = unpatched(this).write.call(this, chunk, encoding!, done);
      observer.wrote(this);
      return wantsMore;
    },
  };
  return (socket) => void Object.assign(socket, methods);
}

/** Parsing this much takes a few milliseconds at most, whatever it contains. */
export const READ_CHUNK_BYTES = 16 * 1024;
/** Smaller reads have their own flow, so that they do not wait behind uploads from the same address. */
const SMALL_READ_BYTES = 4 * 1024;
/** A connection is handed to the HTTP server a second time when an upgrade is declined. */
const throttledReaders = new WeakSet<Socket>();

/**
 * Schedules a socket's `data` events, in small chunks. Node's HTTP server and `ws` parse whatever arrives, and 64 KiB can hold thousands of
 * requests or frames, so a few hundred connections would block the member for seconds. Waiting data stays in the socket, which preserves
 * backpressure and the position of EOF. Listeners may still pause and resume it.
 */
export function throttleReads(socket: Socket, scheduler: Scheduler): void {
  if (throttledReaders.has(socket)) return;
  throttledReaders.add(socket);
  const emit = socket.emit.bind(socket) as (event: string | symbol, ...args: unknown[]) => boolean;
  const pause = socket.pause.bind(socket);
  const resume = socket.resume.bind(socket);
  let state: "idle" | "queued" | "admitted" = "idle";
  let isPausedByReader = false;

  const admit = (): void => {
    state = "admitted";
    if (!isPausedByReader) resume();
  };
  const onData = (chunk: Buffer): boolean => {
    if (state === "idle" && !scheduler.tryRun("request")) {
      state = "queued";
      pause().unshift(chunk);
      scheduler.enqueue("request", `${socket.remoteAddress} ${chunk.length > SMALL_READ_BYTES ? "large" : "small"}`, admit);
      return true;
    }
    state = "idle";
    if (chunk.length <= READ_CHUNK_BYTES) return emit("data", chunk);
    pause().unshift(chunk.subarray(READ_CHUNK_BYTES)); // a flowing socket would emit it at once
    resume();
    return emit("data", chunk.subarray(0, READ_CHUNK_BYTES));
  };

  socket.pause = () => {
    isPausedByReader = true;
    return pause();
  };
  socket.resume = () => {
    isPausedByReader = false;
    return state === "queued" ? socket : resume();
  };
  // Outside flowing mode, the caller of `read` already has the data.
  socket.emit = (event: string | symbol, ...args: unknown[]) =>
    event === "data" && socket.readableFlowing === true ? onData(args[0] as Buffer) : emit(event, ...args);
  // Adding a listener stops Node's parser from reading the handle directly.
  const ignore = (): void => {};
  socket.on("data", ignore).off("data", ignore);
}

/** A TLS record starts with its type, a version and its length (RFC 8446 section 5.1). No HTTP method starts with this type. */
export const TLS_HANDSHAKE = 0x16;
const LENGTH_AT = 3;
const RECORD_HEAD_BYTES = 5;
const RECORD_BYTES_MAX = 2 ** 14;

/** Options of `throttleHandshakes`. */
export interface HandshakeOptions {
  readonly scheduler: Scheduler;
  /** Timeout for the ClientHello. */
  readonly timeoutMs: number;
  /** Called for a connection that is closed without a ClientHello. */
  readonly onFailed: (socket: Socket, reason: string) => void;
}

/**
 * Schedules TLS handshakes. Each ClientHello costs about 1 ms, so a burst would delay heartbeats and trigger an election.
 * @param server a TLS server. `connection` listeners that are added later are still called at once
 */
export function throttleHandshakes(server: Server, { scheduler, timeoutMs, onFailed }: HandshakeOptions): void {
  const listeners = server.listeners("connection") as ((socket: Socket) => void)[];
  server.removeAllListeners("connection").on("connection", (socket: Socket) => {
    let received = Buffer.alloc(0);
    const detach = (): void => {
      clearTimeout(timer);
      socket.off("readable", read).off("end", hungUp).off("error", hungUp).off("close", detach);
    };
    const fail = (reason: string): void => {
      detach();
      onFailed(socket, reason);
      socket.on("error", () => {}).destroy();
    };
    const hungUp = (): void => {
      if (received.length > 0) return fail("socket hang up");
      // The TCP health check of a load balancer connects and disconnects without sending anything.
      detach();
      socket.on("error", () => {}).destroy();
    };
    const start = (): void => {
      if (socket.destroyed) return;
      detach();
      socket.unshift(received);
      for (const listener of listeners) listener.call(server, socket);
    };
    const read = (): void => {
      if (isAnswerable(received)) return void socket.read(0); // detects EOF while queued
      received = Buffer.concat([received, (socket.read() as Buffer | null) ?? Buffer.alloc(0)]);
      if (!isAnswerable(received)) return;
      if (scheduler.tryRun("connection")) start();
      else scheduler.enqueue("connection", `${socket.remoteAddress} handshake`, start);
    };
    const timer = setTimeout(fail, timeoutMs, "TLS handshake timeout").unref();
    socket.on("readable", read).on("end", hungUp).on("error", hungUp).on("close", detach);
  });
}

/** Whether the first record is complete, or clearly not a ClientHello. */
function isAnswerable(bytes: Buffer): boolean {
  if (bytes.length < RECORD_HEAD_BYTES) return bytes.length > 0 && bytes[0] !== TLS_HANDSHAKE;
  const length = bytes.readUInt16BE(LENGTH_AT);
  return bytes[0] !== TLS_HANDSHAKE || length > RECORD_BYTES_MAX || bytes.length >= RECORD_HEAD_BYTES + length;
}

/** Fits into one record, and into the buffers that every TLS connection has anyway. */
export const TLS_CHUNK_BYTES = 16_000;

interface Write {
  readonly chunk: string | Uint8Array;
  readonly encoding: BufferEncoding;
}

/**
 * Limits the memory that TLS connections retain. Node encrypts a whole write into a buffer that lives as long as the connection (`NodeBIO`
 * in src/crypto/crypto_bio.cc), so a thousand clients that once read a megabyte would cost a gigabyte. Beyond the budget, writes are split
 * into chunks, which is slower: each takes an event-loop iteration.
 * @returns a function that applies the limit to a socket
 */
export function limitTlsWrites(budget: MemoryBudget): (socket: Socket) => void {
  const retained = new WeakMap<Socket, number>();
  /** @returns how much the socket may write at once */
  const grow = (socket: Socket, bytes: number): number => {
    const before = retained.get(socket) ?? 0;
    if (bytes <= before || !budget.tryReserve(bytes - before)) return Math.max(before, TLS_CHUNK_BYTES);
    if (before === 0) socket.once("close", () => budget.release(retained.get(socket)!));
    retained.set(socket, bytes);
    return bytes;
  };
  /** @returns false if the data needs no splitting, and was not written */
  const writeChunked = (socket: Socket, writes: readonly Write[], done: Done): boolean => {
    const bytes = writes.reduce((sum, { chunk }) => sum + chunk.length, 0);
    const chunkBytes = bytes <= TLS_CHUNK_BYTES ? bytes : grow(socket, bytes);
    if (bytes <= chunkBytes) return false;
    const all = Buffer.concat(writes.map(({ chunk, encoding }) => (typeof chunk === "string" ? Buffer.from(chunk, encoding) : chunk)));
    const writeFrom = (at: number): void =>
      unpatched(socket)._write.call(socket, all.subarray(at, at + chunkBytes), "buffer" as BufferEncoding, (error) =>
        error || at + chunkBytes >= all.length ? done(error) : writeFrom(at + chunkBytes),
      );
    writeFrom(0);
    return true;
  };
  const methods = {
    _write(this: Socket, chunk: Write["chunk"], encoding: BufferEncoding, done: Done): void {
      if (!writeChunked(this, [{ chunk, encoding }], done)) unpatched(this)._write.call(this, chunk, encoding, done);
    },
    _writev(this: Socket, writes: Write[], done: Done): void {
      if (!writeChunked(this, writes, done)) unpatched(this)._writev!.call(this, writes, done);
    },
  };
  return (socket) => void Object.assign(socket, methods);
}

/** Replaces the function with which Node's HTTP server closes a connection after its last response. */
export function overrideClose(socket: Socket, close: () => void): void {
  socket.destroySoon = close;
}
