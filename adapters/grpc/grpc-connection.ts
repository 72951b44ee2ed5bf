/** One client connection: its memory budgets, backpressure on its calls, and keepalive pings. */
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import type { TLSSocket } from "node:tls";
import type { OnInternalError } from "../../core/api/http/error-table.ts";
import { addressOf } from "../../core/api/http/exchange.ts";
import { CODE } from "../http2/frames.ts";
import { MemoryBudget } from "../../core/flow/memory-budget.ts";
import { type ConnectionHost, Http2Connection } from "../http2/http2-connection.ts";
import type { Http2Stream } from "../http2/http2-stream.ts";
import type { LargeRequests } from "../node-http/large-requests.ts";
import { Semaphore } from "../../core/flow/semaphore.ts";
import { CallList } from "./call-list.ts";
import type { Compressor } from "./compression.ts";
import type { CallHost, GrpcCall, Traffic } from "./grpc-call.ts";
import type { CallStarter, MethodDeps } from "./grpc-methods.ts";
import { PingPolicy } from "./ping-policy.ts";
import type { ServedMethod } from "./served-method.ts";
import { BackpressureQueue } from "./backpressure-queue.ts";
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

/** Overhead of the envelope, on top of the request size limit (etcd's `grpcOverheadBytes`). */
const ENVELOPE_BYTES = 512 * 1024;
/** Limits for incomplete messages, and for replies that the client has not read yet. Messages beyond them are refused. */
const HELD_BYTES_MAX = 128 * 1024 * 1024;
const UNSENT_BYTES_MAX = 256 * 1024 * 1024;
/**
 * New unary calls are queued while a client has more unread bytes than this. If it cancels them meanwhile, as when it retries a large read
 * with a short timeout, they cost nothing.
 */
const AHEAD_BYTES_MAX = 8 * 1024 * 1024;
/** The threshold for non-gRPC requests, as a fraction of the budget. It is higher, since `fetch` users often await all responses first. */
const OTHER_AHEAD_PART = 1 / 2;
/** Maximum number of long responses in progress per connection. */
const LONG_REPLIES_MAX = 16;
/** Time limit for a new connection to send its HTTP/2 settings. */
const PREFACE_TIMEOUT_MS = 10_000;

/** The server's shared resources and callbacks. */
interface CallOwner {
  /** Limits for all connections together. */
  readonly allHeldBytes: MemoryBudget;
  readonly allUnsentBytes: MemoryBudget;
  readonly largeRequests: LargeRequests;
  readonly compressor: Compressor;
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
  readonly longReplies: Semaphore;
  readonly largeRequests: LargeRequests;
  readonly compressor: Compressor;
  readonly scheduler: Scheduler;
  /** Whether the socket uses TLS. The scheme of a call is only what its client claims. */
  readonly isSecure: boolean;
  /** Resolves when the socket and all streams are closed. */
  readonly untilClosed: Promise<void>;
  #resolveClosed!: () => void;
  /** Separate queues for gRPC calls and for other requests. */
  readonly #callQueue: BackpressureQueue<GrpcCall>;
  readonly otherQueue: BackpressureQueue<Http2Stream>;
  readonly #keepAlive: KeepAliveTimes;
  readonly #owner: CallOwner;
  readonly #pings: PingPolicy;
  readonly #pinging: NodeJS.Timeout;

  constructor(socket: Socket, options: ConnectionOptions, owner: CallOwner) {
    this.untilClosed = new Promise((resolve) => (this.#resolveClosed = resolve));
    this.traffic = owner.traffic;
    this.largeRequests = owner.largeRequests;
    this.compressor = owner.compressor;
    this.scheduler = options.scheduler;
    this.longReplies = new Semaphore(LONG_REPLIES_MAX, options.scheduler.meters.grpc_long_responses);
    this.messageBytesMax = options.maxRequestBytes + ENVELOPE_BYTES;
    this.onInternalError = options.onInternalError;
    this.certificateName = options.certificateNameOf?.(socket);
    this.from = addressOf(socket);
    this.isSecure = "encrypted" in socket;
    this.heldBytes = new MemoryBudget(HELD_BYTES_MAX, owner.allHeldBytes);
    this.unsentBytes = new MemoryBudget(options.unsentBytesMax ?? UNSENT_BYTES_MAX, owner.allUnsentBytes);
    this.#keepAlive = options.keepAlive;
    this.#owner = owner;
    this.#pings = new PingPolicy(options.keepAlive.minTimeMs);
    const { unsentBytes, heldBytes } = this;
    this.http2 = new Http2Connection(socket, this, {
      streamsMax: options.streamsMax,
      prefaceTimeoutMs: PREFACE_TIMEOUT_MS,
      scheduler: options.scheduler,
      unsentBytes,
      heldBytes,
    });
    this.#callQueue = new BackpressureQueue(this.http2, AHEAD_BYTES_MAX);
    this.otherQueue = new BackpressureQueue(this.http2, OTHER_AHEAD_PART * unsentBytes.limit, (streams) =>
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
    if (isRange || (isUnary && this.#callQueue.isBehind)) this.#callQueue.enqueue(call, () => start(call));
    else start(call);
  }

  whenReading(call: GrpcCall): Promise<void> | undefined {
    return this.#callQueue.whenReading(call);
  }

  sent(): void {
    this.#callQueue.sent();
    this.otherQueue.sent();
  }

  closed(): void {
    clearInterval(this.#pinging);
    this.#owner.onClosed();
    this.#resolveClosed();
  }

  ended(call: GrpcCall): void {
    this.calls.delete(call);
  }

  over(stream: Http2Stream): void {
    this.#callQueue.ended(this.http2.streams);
    this.otherQueue.ended(this.http2.streams);
    this.#owner.onOver(stream);
  }

  pinged(): void {
    if (this.#pings.ping(performance.now(), this.http2.streams, this.http2.moved)) return;
    this.http2.fail(CODE.enhanceYourCalm, "too_many_pings");
  }

  /**
   * Checks whether a silent client is still connected. Any received byte counts as an acknowledgement, because the ping may be queued
   * behind a large response that the client reads slowly.
   */
  #ping(): void {
    const { socket } = this.http2;
    const { bytesRead } = socket;
    const timeout = setTimeout(() => {
      if (socket.bytesRead === bytesRead) socket.destroy();
    }, this.#keepAlive.timeoutMs).unref();
    this.http2.ping(() => clearTimeout(timeout));
  }
}
