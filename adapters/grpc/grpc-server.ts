/**
 * gRPC over HTTP/2, on connections that another listener accepts, because the port is shared with HTTP/1.1. Methods are found by path in
 * the tables of services. Requests other than gRPC are passed on to another server.
 *
 * The cost of a client is bounded: there are limits for its connection (adapters/http2), for calls, pings and messages, and a call with a
 * slow reader takes nothing more from the store.
 * Source: https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md; limits and messages are those of etcd 3.4.
 */
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { performance } from "node:perf_hooks";
import type { Method, Service } from "../../core/api/v3/services.ts";
import { type QuorateError, errNoLeader, errTooManyRequests, isQuorateError } from "../../core/errors.ts";
import { type ApiReply, addressOf } from "../../core/api/exchange.ts";
import { FairShare, SHARE_MESSAGES } from "../../core/api/fair-share.ts";
import { LargeRequests } from "../node-turns/large-requests.ts";
import { RequestTurns } from "../node-turns/request-turns.ts";
import type { PageRequest } from "../../core/api/page-guard.ts";
import { Histogram, REQUEST_SECONDS } from "../../core/api/histogram.ts";
import type { OnInternalError } from "../../core/api/error-table.ts";
import { type Bytes, EMPTY } from "../../core/bytes/bytes.ts";
import type { Member } from "../../core/replica/member.ts";
import { CODE } from "../http2/frames.ts";
import { headerBlock } from "../http2/header-encoder.ts";
import type { RequestHead } from "../http2/header-field.ts";
import { HeldBytes } from "../http2/held-bytes.ts";
import { type ConnectionHost, Http2Connection, type NewConnections } from "../http2/http2-connection.ts";
import type { Http2Stream, StreamHandler } from "../http2/http2-stream.ts";
import { CallList } from "./call-list.ts";
import { Packer } from "./compression.ts";
import { type CallHost, GrpcCall, type MessageCounts, type Traffic } from "./grpc-call.ts";
import { type CallStarter, type MethodDeps, starterOf } from "./grpc-methods.ts";
import { OK, statusOf, timeoutMs } from "./grpc-status.ts";
import { PingPolicy } from "./ping-policy.ts";
import { Turns } from "./turns.ts";

/** What answers the calls for one store. */
export interface GrpcStore extends Pick<MethodDeps, "watch" | "authenticator"> {
  readonly services: readonly Service[];
}

export interface GrpcServerOptions extends MethodDeps, GrpcStore {
  readonly member: Member;
  /** Calls that require a leader end after three of these periods without one. */
  readonly electionTimeoutMs: number;
  readonly keepAlive: KeepAliveTimes;
  /**
   * Maximum number of concurrent calls of a connection; etcd's flag `--max-concurrent-streams`. A Go client uses one connection for all its
   * watches.
   */
  readonly streamsMax: number;
  /** Returns the name in the client's certificate; see `Credentials`. */
  readonly certificateNameOf?: (socket: Socket | TLSSocket) => string | undefined;
  /** Refuses calls of web pages, which browsers send over TLS; see page-guard.ts. Default: they are allowed. */
  readonly refusePage?: (request: PageRequest) => ApiReply | undefined;
  /** Finds the store that a call is for, which has the same services. undefined: that of these options. Default: all calls are for that. */
  readonly storeOf?: (head: RequestHead) => GrpcStore | QuorateError | undefined;
  /** Handles requests other than gRPC. It has to set the handler of the stream before it returns. */
  readonly onOther: (stream: Http2Stream, socket: Socket) => void;
  /** Whether the body of such a request is endless. Any other body must be complete within `bodyMs`. */
  readonly isEndless: (head: RequestHead) => boolean;
  readonly bodyMs: number;
  /** Maximum number of concurrent calls of all connections. Default: `CALLS_MAX`. */
  readonly callsMax?: number;
  /** Maximum size of all incomplete messages, and of all replies that clients have not read yet, in bytes. Default: 512 MiB and 1 GiB. */
  readonly bufferedBytesMax?: number;
  /** Overrides the limit for unread replies of a connection in tests. */
  readonly unsentBytesMax?: number;
}

/** Keepalive settings in milliseconds; etcd's flags `--grpc-keepalive-…`. */
export interface KeepAliveTimes {
  /** Minimum time between two pings of a client. */
  readonly minTimeMs: number;
  /** A connection that has been silent for this time is pinged. */
  readonly intervalMs: number;
  /** The connection is closed if the ping is not answered within this time. */
  readonly timeoutMs: number;
}

/** Allowance for the envelope, on top of the limit for requests (etcd's `grpcOverheadBytes`). */
const ENVELOPE_BYTES = 512 * 1024;
/** Limit for concurrent calls of all connections. Most are idle streams of about 10 KiB each. */
const CALLS_MAX = 100_000;
/** Limits for incomplete messages, for each connection and for all together. Messages beyond them are refused. */
const HELD_BYTES_MAX = 128 * 1024 * 1024;
const ALL_HELD_BYTES_MAX = 512 * 1024 * 1024;
/** The same limits for replies that clients have not read yet. */
const UNSENT_BYTES_MAX = 256 * 1024 * 1024;
const ALL_UNSENT_BYTES_MAX = 1024 * 1024 * 1024;
/**
 * While more than this waits for a client to read it, its further unary calls wait too. They may be cancelled before they cost anything, as by
 * a client with a short timeout that repeats a large read.
 */
const AHEAD_BYTES_MAX = 8 * 1024 * 1024;
/** Limits for incomplete requests other than gRPC, for each connection and for all together. Each may hold a body of some megabytes. */
const BODIES_MAX = 128;
const ALL_BODIES_MAX = 512;
/** Time for the ranges of a connection in one turn of the event loop. */
const READING_MS = 2;
/** Number of long replies to a connection that are made at the same time. */
const LONG_REPLIES_AT_ONCE = 16;
/** Time limit for a new connection to send its HTTP/2 settings. */
const GREETING_MS = 10_000;
/** Interval at which deadlines are checked. Clients check their own as well. */
const DEADLINE_CHECK_MS = 50;
/** Number of election timeouts without a leader after which calls that require one end, as in etcd. */
const LEADERLESS_MAX = 3;
/** Clients of etcd name the release of their API. Anybody can send other names, so their number is limited. */
const CLIENT_VERSIONS_MAX = 16;
const UNKNOWN_VERSION = "unknown";
/** How long `close` waits for replies in progress. */
const CLOSE_GRACE_MS = 5_000;

const OVERDUE = statusOf("deadlineExceeded", "context deadline exceeded");
const STOPPED = statusOf("unavailable", "etcdserver: server stopped");

/** Counts of calls, for metrics. */
export interface MethodCounts {
  readonly service: string;
  readonly method: string;
  /** In the JSON gateway, below the prefix of the version. */
  readonly paths: readonly string[];
  /** Kind of the method, as go-grpc-prometheus names it. */
  readonly type: "unary" | "server_stream" | "bidi_stream";
  readonly started: number;
  /** Number of ended calls by status code. */
  readonly handled: ReadonlyMap<number, number>;
  /** Messages of streams; null for unary methods, of which each call has one in each direction. */
  readonly messages: MessageCounts | null;
  /** Durations from headers to status; null for streaming methods and for those that wait for other clients. */
  readonly seconds: Histogram | null;
  /** The durations among them whose calls failed. */
  readonly failedSeconds: Histogram | null;
}

const TYPES: Readonly<Record<Method["kind"], MethodCounts["type"]>> = {
  unary: "unary",
  waiting: "unary",
  serverStream: "server_stream",
  inTurn: "bidi_stream",
  watch: "bidi_stream",
};

class ServedMethod implements MethodCounts {
  readonly start: CallStarter;
  readonly isUnary: boolean;
  readonly isRange: boolean;
  readonly service: string;
  readonly method: string;
  readonly paths: readonly string[];
  readonly type: MethodCounts["type"];
  started = 0;
  readonly handled = new Map<number, number>();
  readonly messages: MessageCounts | null;
  readonly seconds: Histogram | null;
  readonly failedSeconds: Histogram | null;

  constructor(service: Service, method: Method, deps: MethodDeps) {
    this.start = starterOf(method, deps);
    this.isUnary = method.kind === "unary";
    this.isRange = method.name === "Range";
    this.service = service.name;
    this.method = method.name;
    this.paths = method.paths;
    this.type = TYPES[method.kind];
    this.messages = this.type === "unary" ? null : { received: 0, sent: 0 };
    this.seconds = method.kind === "unary" ? new Histogram(REQUEST_SECONDS) : null;
    this.failedSeconds = this.seconds && new Histogram(REQUEST_SECONDS);
  }

  /** @param beganMs from `performance.now` */
  ended(code: number, beganMs: number): void {
    this.handled.set(code, (this.handled.get(code) ?? 0) + 1);
    const seconds = (performance.now() - beganMs) / 1_000;
    this.seconds?.observe(seconds);
    if (code !== OK) this.failedSeconds?.observe(seconds);
  }
}

export class GrpcServer {
  readonly traffic: Traffic = { received: 0, sent: 0 };
  readonly #options: GrpcServerOptions;
  /** By path, such as `/etcdserverpb.KV/Range`. They count the calls for all stores. */
  readonly #methods = new Map<string, ServedMethod>();
  /** Methods of the other stores, by path. */
  readonly #elsewhere = new WeakMap<GrpcStore, Map<string, CallStarter>>();
  readonly #serviceNames: ReadonlySet<string>;
  /** For the messages of all streams. */
  readonly #share = new FairShare(nextTurn, 4 * SHARE_MESSAGES);
  readonly #turns = new RequestTurns();
  readonly #largeRequests = new LargeRequests();
  readonly #packer: Packer;
  readonly #connections = new Set<Connection>();
  readonly #heldBytes: HeldBytes;
  readonly #unsentBytes: HeldBytes;
  /** No call is overdue before this time on the monotonic clock. */
  #nextDeadlineMs = Infinity;
  readonly #timers: NodeJS.Timeout[];
  /** Number of calls by the version of the client's API and the type of the method. */
  readonly #clients = new Map<string, Map<MethodCounts["type"], number>>();
  /** Number of current calls on all connections. */
  #calls = 0;
  #callsRefused = 0;
  /** Number of incomplete requests other than gRPC. */
  #bodies = 0;
  #leaderless = 0;
  #closing = false;

  constructor(options: GrpcServerOptions) {
    this.#options = options;
    const { bufferedBytesMax = Infinity } = options;
    this.#heldBytes = new HeldBytes(Math.min(ALL_HELD_BYTES_MAX, bufferedBytesMax));
    this.#unsentBytes = new HeldBytes(Math.min(ALL_UNSENT_BYTES_MAX, bufferedBytesMax));
    this.#packer = new Packer(bufferedBytesMax);
    for (const service of options.services) {
      for (const method of service.methods) {
        this.#methods.set(`/${service.name}/${method.name}`, new ServedMethod(service, method, options));
      }
    }
    this.#serviceNames = new Set(options.services.map(({ name }) => name));
    this.#timers = [
      setInterval(() => this.#endOverdue(), DEADLINE_CHECK_MS).unref(),
      setInterval(() => this.#lookForLeader(), options.electionTimeoutMs).unref(),
    ];
  }

  /** Serves a connection that uses HTTP/2 from the start. */
  readonly accept = (socket: Socket, arrivals?: NewConnections): void => {
    if (socket.destroyed) return;
    const connection = new Connection(socket, this.#options, {
      allHeldBytes: this.#heldBytes,
      allUnsentBytes: this.#unsentBytes,
      allShare: this.#share,
      largeRequests: this.#largeRequests,
      packer: this.#packer,
      traffic: this.traffic,
      arrivals,
      turns: this.#turns,
      onEnded: () => void this.#calls--,
      onRequest: (stream) => this.#request(stream, connection),
      onClosed: () => void this.#connections.delete(connection),
    });
    this.#connections.add(connection);
    if (this.#closing) connection.http2.close();
  };

  /** Returns the counts of all methods. */
  counts(): MethodCounts[] {
    return [...this.#methods.values()];
  }

  /** What all connections use of `callsMax` and `bufferedBytesMax`. */
  get usage(): { readonly calls: number; readonly callsRefused: number; readonly unsentBytes: number } {
    return { calls: this.#calls, callsRefused: this.#callsRefused, unsentBytes: this.#unsentBytes.bytes };
  }

  /** @param calls their number with the new one */
  #refusesCall(calls: number): boolean {
    const isBeyond = calls > (this.#options.callsMax ?? CALLS_MAX);
    if (isBeyond) this.#callsRefused++;
    return isBeyond;
  }

  /** Counts of calls by the labels that etcd has for them. */
  *clientCalls(): Iterable<readonly [labels: { readonly type: string; readonly client_api_version: string }, calls: number]> {
    for (const [version, types] of this.#clients) for (const [type, calls] of types) yield [{ type, client_api_version: version }, calls];
  }

  #countClient(version: string, type: MethodCounts["type"]): void {
    const known = this.#clients.has(version) || this.#clients.size < CLIENT_VERSIONS_MAX ? version : UNKNOWN_VERSION;
    const types = this.#clients.get(known) ?? new Map<MethodCounts["type"], number>();
    this.#clients.set(known, types.set(type, (types.get(type) ?? 0) + 1));
  }

  /** Refuses new calls, ends streaming ones, and gives replies in progress some time to finish. */
  async close(): Promise<void> {
    this.#closing = true;
    for (const timer of this.#timers) clearInterval(timer);
    const closed = [...this.#connections].map((connection) => {
      for (const call of connection.calls.all()) call.finish(STOPPED);
      return new Promise<void>((resolve) => {
        connection.http2.socket.once("close", () => resolve());
        connection.http2.close();
      });
    });
    const cut = setTimeout(() => {
      for (const { http2 } of this.#connections) http2.socket.destroy();
    }, CLOSE_GRACE_MS);
    await Promise.all(closed);
    clearTimeout(cut);
  }

  #request(stream: Http2Stream, connection: Connection): void {
    try {
      if (isGrpc(stream.head.get("content-type"))) this.#call(stream, connection);
      else this.#other(stream, connection);
    } catch (error) {
      this.#options.onInternalError(error, { request: stream.head.path });
      stream.reset(CODE.internal);
    }
  }

  #call(stream: Http2Stream, connection: Connection): void {
    const { head } = stream;
    if (head.get("origin") !== undefined && this.#refusesPage(stream, connection)) return;
    const method = this.#methods.get(head.path);
    const beganMs = performance.now();
    const call = new GrpcCall(stream, connection, (code) => method?.ended(code, beganMs), method?.messages);
    connection.calls.add(call);
    this.#calls++;
    if (method === undefined) return call.finish(this.#unknown(head.path));
    method.started++;
    this.#countClient(head.get("client-api-version") ?? UNKNOWN_VERSION, method.type);
    if (this.#closing) return call.finish(STOPPED);
    if (this.#refusesCall(this.#calls)) return call.fail(errTooManyRequests());
    if (!this.#admit(call)) return;
    const store = this.#options.storeOf?.(head);
    if (isQuorateError(store)) return call.fail(store);
    const starter = store === undefined ? method.start : this.#starterIn(store, head.path);
    const start = (): void => {
      if (!call.isOver) connection.start(method, starter, call);
    };
    const preparing = (store ?? this.#options).authenticator.prepare(call);
    if (preparing === undefined) return start();
    preparing.then(start).catch((error: unknown) => call.fail(error));
  }

  /** Made with the first call, since few clients of namespaces use gRPC. */
  #starterIn(store: GrpcStore, path: string): CallStarter {
    let starters = this.#elsewhere.get(store);
    if (starters === undefined) this.#elsewhere.set(store, (starters = new Map()));
    let starter = starters.get(path);
    if (starter === undefined) {
      const [, service, name] = path.split("/");
      const method = store.services.find((one) => one.name === service)!.methods.find((one) => one.name === name)!;
      starters.set(path, (starter = starterOf(method, { ...this.#options, ...store })));
    }
    return starter;
  }

  /** @returns whether the call was refused */
  #refusesPage(stream: Http2Stream, { certificateName }: Connection): boolean {
    const { head } = stream;
    const refusal = this.#options.refusePage?.({
      method: head.method,
      path: head.path,
      header: (name) => (name === "host" ? head.authority : head.get(name)),
      certificateName,
    });
    if (refusal === undefined) return false;
    stream.respond(headerBlock(String(refusal.status), Object.entries(refusal.headers).flat()), false);
    stream.write(refusal.body as Bytes);
    stream.end(EMPTY);
    return true;
  }

  /** Requests beyond the limits are refused in a way that lets the client repeat them (RFC 9113 section 8.7). */
  #other(stream: Http2Stream, connection: Connection): void {
    const isEndless = !stream.hasAll && this.#options.isEndless(stream.head);
    if (isEndless && this.#refusesCall(this.#calls + 1)) return stream.reset(CODE.refusedStream);
    const isHeld = !stream.hasAll && !isEndless;
    if (isHeld && (connection.bodies >= BODIES_MAX || this.#bodies >= ALL_BODIES_MAX)) return stream.reset(CODE.refusedStream);
    this.#options.onOther(stream, connection.http2.socket);
    if (stream.isOver) return;
    if (isEndless) {
      this.#calls++;
      stream.handler = new Watched(stream.handler, { over: () => void this.#calls-- });
    }
    if (isHeld) stream.handler = this.#holdBody(stream, connection);
  }

  /** Counts a body until it is complete, and resets its stream if that takes too long. */
  #holdBody(stream: Http2Stream, connection: Connection): StreamHandler {
    connection.bodies++;
    this.#bodies++;
    const overdue = setTimeout(() => stream.reset(CODE.cancel), this.#options.bodyMs).unref();
    let isHeld = true;
    const release = (): void => {
      if (!isHeld) return;
      isHeld = false;
      clearTimeout(overdue);
      connection.bodies--;
      this.#bodies--;
    };
    return new Watched(stream.handler, { all: release, over: release });
  }

  /** Checks a call before its messages are read. @returns false if the call was ended */
  #admit(call: GrpcCall): boolean {
    const { method } = call.head;
    if (method !== "POST") {
      call.finish(statusOf("internal", `Received a HEADERS frame with :method "${method}" which should be POST`));
      return false;
    }
    const encoding = call.header("grpc-encoding");
    if (encoding !== undefined && encoding !== "gzip" && encoding !== "identity") {
      call.finish(statusOf("unimplemented", `grpc: Decompressor is not installed for grpc-encoding "${encoding}"`));
      return false;
    }
    const timeout = call.header("grpc-timeout");
    if (timeout !== undefined) {
      const millis = timeoutMs(timeout);
      if (millis === undefined) {
        call.finish(statusOf("internal", `transport: malformed grpc-timeout: ${timeout}`));
        return false;
      }
      if (millis === 0) {
        call.finish(OVERDUE);
        return false;
      }
      call.deadlineMs = performance.now() + millis;
      this.#nextDeadlineMs = Math.min(this.#nextDeadlineMs, call.deadlineMs);
    }
    if (call.header("hasleader") === "true") {
      if (this.#options.member.status().leaderId === "0") {
        call.fail(errNoLeader());
        return false;
      }
      call.needsLeader = true;
    }
    return true;
  }

  #unknown(path: string): ReturnType<typeof statusOf> {
    const slash = path.lastIndexOf("/");
    if (!path.startsWith("/") || slash < 1) return statusOf("resourceExhausted", `malformed method name: ${JSON.stringify(path)}`);
    const service = path.slice(1, slash);
    const known = this.#serviceNames.has(service);
    return statusOf(
      "unimplemented",
      known ? `unknown method ${path.slice(slash + 1)} for service ${service}` : `unknown service ${service}`,
    );
  }

  #endOverdue(): void {
    const now = performance.now();
    if (now < this.#nextDeadlineMs) return;
    this.#nextDeadlineMs = Infinity;
    for (const call of this.#allCalls()) {
      if (call.deadlineMs <= now) call.finish(OVERDUE);
      else this.#nextDeadlineMs = Math.min(this.#nextDeadlineMs, call.deadlineMs);
    }
  }

  *#allCalls(): Iterable<GrpcCall> {
    for (const connection of this.#connections) yield* connection.calls.all();
  }

  #lookForLeader(): void {
    this.#leaderless = this.#options.member.status().leaderId === "0" ? this.#leaderless + 1 : 0;
    if (this.#leaderless < LEADERLESS_MAX) return;
    for (const call of this.#allCalls()) if (call.needsLeader) call.fail(errNoLeader());
  }
}

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

interface CallOwner {
  readonly arrivals: NewConnections | undefined;
  /** Limits for all connections together. */
  readonly allHeldBytes: HeldBytes;
  readonly allUnsentBytes: HeldBytes;
  readonly turns: RequestTurns;
  readonly allShare: FairShare;
  readonly largeRequests: LargeRequests;
  readonly packer: Packer;
  readonly traffic: Traffic;
  readonly onEnded: () => void;
  readonly onRequest: (stream: Http2Stream) => void;
  readonly onClosed: () => void;
}

/** The connection of one client, with its calls and keepalive pings. */
class Connection implements CallHost, ConnectionHost {
  readonly http2: Http2Connection;
  readonly messageBytesMax: number;
  readonly heldBytes: HeldBytes;
  readonly unsentBytes: HeldBytes;
  readonly traffic: Traffic;
  readonly onInternalError: OnInternalError;
  readonly certificateName: string | undefined;
  readonly from: string | undefined;
  readonly calls = new CallList();
  readonly longReplies = new Turns(LONG_REPLIES_AT_ONCE);
  readonly largeRequests: LargeRequests;
  readonly packer: Packer;
  readonly share: FairShare;
  /** Number of incomplete requests other than gRPC. */
  bodies = 0;
  /** Calls that wait until the client has read earlier replies. */
  #later: { readonly start: CallStarter; readonly call: GrpcCall }[] = [];
  #isStarting = false;
  readonly #keepAlive: KeepAliveTimes;
  readonly #owner: CallOwner;
  readonly #pings: PingPolicy;
  readonly #pinging: NodeJS.Timeout;

  constructor(socket: Socket, options: GrpcServerOptions, owner: CallOwner) {
    this.traffic = owner.traffic;
    this.largeRequests = owner.largeRequests;
    this.packer = owner.packer;
    this.share = new FairShare(nextTurn, SHARE_MESSAGES, owner.allShare);
    this.messageBytesMax = options.maxRequestBytes + ENVELOPE_BYTES;
    this.onInternalError = options.onInternalError;
    this.certificateName = options.certificateNameOf?.(socket);
    this.from = addressOf(socket);
    this.heldBytes = new HeldBytes(HELD_BYTES_MAX, owner.allHeldBytes);
    this.unsentBytes = new HeldBytes(options.unsentBytesMax ?? UNSENT_BYTES_MAX, owner.allUnsentBytes);
    this.#keepAlive = options.keepAlive;
    this.#owner = owner;
    this.#pings = new PingPolicy(options.keepAlive.minTimeMs);
    const { unsentBytes, heldBytes } = this;
    this.http2 = new Http2Connection(socket, this, {
      streamsMax: options.streamsMax,
      greetingMs: GREETING_MS,
      arrivals: owner.arrivals,
      turns: owner.turns,
      unsentBytes,
      heldBytes,
    });
    this.#pinging = setInterval(() => this.#ping(), options.keepAlive.intervalMs).unref();
  }

  request(stream: Http2Stream): void {
    this.#owner.onRequest(stream);
  }

  /**
   * Starts a call, or lets it wait until the client has read earlier replies. A range is read when all frames that have arrived are handled,
   * since one of them may cancel it.
   */
  start({ isRange, isUnary }: ServedMethod, start: CallStarter, call: GrpcCall): void {
    const isBehind = this.http2.unsent > AHEAD_BYTES_MAX;
    if (!isRange && !(isUnary && isBehind)) return start(call);
    this.#later.push({ start, call });
    if (this.#isStarting || isBehind) return;
    this.#isStarting = true;
    process.nextTick(startLater, this);
  }

  whenReading(call: GrpcCall): Promise<void> | undefined {
    if (this.http2.unsent <= AHEAD_BYTES_MAX) return undefined;
    return new Promise((resolve) => this.#later.push({ start: () => resolve(), call }));
  }

  sent(): void {
    if (this.#later.length === 0 || this.#isStarting) return;
    this.#isStarting = true;
    setImmediate(startLater, this);
  }

  /** Starts waiting calls, for a short time. Then the client can cancel further ones. */
  startLater(): void {
    this.#isStarting = false;
    if (this.http2.isCancelling) return this.sent();
    const all = this.#later;
    const until = performance.now() + READING_MS;
    let at = 0;
    while (at < all.length && this.http2.unsent <= AHEAD_BYTES_MAX && performance.now() < until) {
      const { start, call } = all[at++]!;
      if (!call.isOver) start(call);
    }
    this.#later = all.slice(at);
    if (this.http2.unsent <= AHEAD_BYTES_MAX) this.sent();
  }

  closed(): void {
    clearInterval(this.#pinging);
    this.#owner.onClosed();
  }

  ended(call: GrpcCall): void {
    this.calls.delete(call);
    this.#owner.onEnded();
  }

  pinged(): void {
    if (this.#pings.ping(performance.now(), this.http2.streams, this.http2.moved)) return;
    this.http2.fail(CODE.enhanceYourCalm, "too_many_pings");
  }

  /**
   * Checks whether a silent client is still connected. Anything that it sends counts as an answer, because the ping may wait behind a large
   * reply that the client reads slowly.
   */
  #ping(): void {
    const { socket } = this.http2;
    const { bytesRead } = socket;
    const cut = setTimeout(() => {
      if (socket.bytesRead === bytesRead) socket.destroy();
    }, this.#keepAlive.timeoutMs).unref();
    this.http2.ping(() => clearTimeout(cut));
  }
}

const startLater = (connection: Connection): void => connection.startLater();

/** Tells somebody else when a request is complete and when its stream is over. */
class Watched implements StreamHandler {
  readonly #handler: StreamHandler;
  readonly #tell: { readonly all?: () => void; readonly over: () => void };

  constructor(handler: StreamHandler, tell: { readonly all?: () => void; readonly over: () => void }) {
    this.#handler = handler;
    this.#tell = tell;
  }

  received(chunk: Buffer): void {
    this.#handler.received(chunk);
  }

  receivedAll(): void {
    this.#tell.all?.();
    this.#handler.receivedAll();
  }

  streamOver(): void {
    this.#tell.over();
    this.#handler.streamOver();
  }
}

function isGrpc(contentType: string | undefined): boolean {
  if (contentType === undefined || !contentType.startsWith("application/grpc")) return false;
  const next = contentType.charAt("application/grpc".length);
  return next === "" || next === "+" || next === ";";
}
