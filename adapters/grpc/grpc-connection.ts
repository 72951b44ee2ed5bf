/** The connection of one client: what its calls may hold, when they start, and keepalive pings. */
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import type { TLSSocket } from "node:tls";
import type { OnInternalError } from "../../core/api/http/error-table.ts";
import { addressOf } from "../../core/api/http/exchange.ts";
import { CODE } from "../http2/frames.ts";
import { MemoryBudget } from "../../core/flow/memory-budget.ts";
import { type ConnectionHost, Http2Connection } from "../http2/http2-connection.ts";
import type { Http2Stream } from "../http2/http2-stream.ts";
import type { LargeRequests } from "../node-turns/large-requests.ts";
import { Semaphore } from "../../core/flow/semaphore.ts";
import { CallList } from "./call-list.ts";
import type { Packer } from "./compression.ts";
import type { CallHost, GrpcCall, Traffic } from "./grpc-call.ts";
import type { CallStarter, MethodDeps } from "./grpc-methods.ts";
import { PingPolicy } from "./ping-policy.ts";
import type { ServedMethod } from "./served-method.ts";
import { UnreadLine } from "./unread-line.ts";
import type { Scheduler } from "../../core/flow/scheduler.ts";

/** The settings of each connection. */
export interface ConnectionOptions extends Pick<MethodDeps, "maxRequestBytes" | "onInternalError"> {
  readonly scheduler: Scheduler;
  readonly keepAlive: KeepAliveTimes;
  /**
   * Maximum number of concurrent calls of a connection; etcd's flag `--max-concurrent-streams`. A Go client uses one connection for all its
   * watches.
   */
  readonly streamsMax: number;
  /** Returns the name in the client's certificate; see `Credentials`. */
  readonly certificateNameOf?: (socket: Socket | TLSSocket) => string | undefined;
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
/** Limits for incomplete messages, and for replies that the client has not read yet. Messages beyond them are refused. */
const HELD_BYTES_MAX = 128 * 1024 * 1024;
const UNSENT_BYTES_MAX = 256 * 1024 * 1024;
/**
 * While more than this waits for a client to read it, its further unary calls wait too. They may be cancelled before they cost anything, as by
 * a client with a short timeout that repeats a large read.
 */
const AHEAD_BYTES_MAX = 8 * 1024 * 1024;
/** The same for other requests, as a part of the limit. It is more, since clients of `fetch` often wait for all replies before they read one. */
const OTHER_AHEAD_PART = 1 / 2;
/** Number of long replies to a connection that are made at the same time. */
const LONG_REPLIES_AT_ONCE = 16;
/** Time limit for a new connection to send its HTTP/2 settings. */
const GREETING_MS = 10_000;

/** What a connection shares with the others, and tells its server. */
interface CallOwner {
  /** Limits for all connections together. */
  readonly allHeldBytes: MemoryBudget;
  readonly allUnsentBytes: MemoryBudget;
  readonly largeRequests: LargeRequests;
  readonly packer: Packer;
  readonly traffic: Traffic;
  readonly onOver: (stream: Http2Stream) => void;
  readonly onRequest: (stream: Http2Stream) => void;
  readonly onClosed: () => void;
}

/** Hosts the calls that arrive on one socket. */
export class Connection implements CallHost, ConnectionHost {
  readonly http2: Http2Connection;
  readonly messageBytesMax: number;
  readonly heldBytes: MemoryBudget;
  readonly unsentBytes: MemoryBudget;
  readonly traffic: Traffic;
  readonly onInternalError: OnInternalError;
  readonly certificateName: string | undefined;
  readonly from: string | undefined;
  readonly calls = new CallList();
  readonly longReplies = new Semaphore(LONG_REPLIES_AT_ONCE);
  readonly largeRequests: LargeRequests;
  readonly packer: Packer;
  readonly scheduler: Scheduler;
  /** Resolves when the socket is closed and all streams are over. */
  readonly untilClosed: Promise<void>;
  #tellClosed!: () => void;
  /** Of gRPC, and of other requests. */
  readonly #line: UnreadLine<GrpcCall>;
  readonly otherLine: UnreadLine<Http2Stream>;
  readonly #keepAlive: KeepAliveTimes;
  readonly #owner: CallOwner;
  readonly #pings: PingPolicy;
  readonly #pinging: NodeJS.Timeout;

  constructor(socket: Socket, options: ConnectionOptions, owner: CallOwner) {
    this.untilClosed = new Promise((resolve) => (this.#tellClosed = resolve));
    this.traffic = owner.traffic;
    this.largeRequests = owner.largeRequests;
    this.packer = owner.packer;
    this.scheduler = options.scheduler;
    this.messageBytesMax = options.maxRequestBytes + ENVELOPE_BYTES;
    this.onInternalError = options.onInternalError;
    this.certificateName = options.certificateNameOf?.(socket);
    this.from = addressOf(socket);
    this.heldBytes = new MemoryBudget(HELD_BYTES_MAX, owner.allHeldBytes);
    this.unsentBytes = new MemoryBudget(options.unsentBytesMax ?? UNSENT_BYTES_MAX, owner.allUnsentBytes);
    this.#keepAlive = options.keepAlive;
    this.#owner = owner;
    this.#pings = new PingPolicy(options.keepAlive.minTimeMs);
    const { unsentBytes, heldBytes } = this;
    this.http2 = new Http2Connection(socket, this, {
      streamsMax: options.streamsMax,
      greetingMs: GREETING_MS,
      scheduler: options.scheduler,
      unsentBytes,
      heldBytes,
    });
    this.#line = new UnreadLine(this.http2, AHEAD_BYTES_MAX);
    this.otherLine = new UnreadLine(this.http2, OTHER_AHEAD_PART * unsentBytes.limit, (streams) =>
      this.scheduler.forEach("request", `${socket.remoteAddress} ends`, streams, (stream) => stream.reset(CODE.enhanceYourCalm)),
    );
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
    if (isRange || (isUnary && this.#line.isBehind)) this.#line.join(call, () => start(call));
    else start(call);
  }

  whenReading(call: GrpcCall): Promise<void> | undefined {
    return this.#line.whenReading(call);
  }

  sent(): void {
    this.#line.sent();
    this.otherLine.sent();
  }

  closed(): void {
    clearInterval(this.#pinging);
    this.#owner.onClosed();
    this.#tellClosed();
  }

  ended(call: GrpcCall): void {
    this.calls.delete(call);
  }

  over(stream: Http2Stream): void {
    this.#line.ended(this.http2.streams);
    this.otherLine.ended(this.http2.streams);
    this.#owner.onOver(stream);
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
