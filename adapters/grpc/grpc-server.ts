/**
 * gRPC over HTTP/2, on connections that another listener accepts, because the port is shared with HTTP/1.1. Methods are found by path in
 * the tables of services. Requests other than gRPC are passed on to another server.
 *
 * The cost of a client is bounded: there are limits for its connection (adapters/http2), for calls, pings and messages, and a call with a
 * slow reader takes nothing more from the store.
 * Source: https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md; limits and messages are those of etcd 3.4.
 */
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import type { Service } from "../../core/api/v3/services/services.ts";
import { type QuorateError, errNoLeader, errTooManyRequests, isQuorateError } from "../../core/errors.ts";
import type { ApiReply } from "../../core/api/http/exchange.ts";
import type { HttpStore } from "../../core/api/http/pipeline.ts";
import { LargeRequests } from "../node-http/large-requests.ts";
import type { PageRequest } from "../../core/api/http/page-guard.ts";
import { type Bytes, EMPTY } from "../../core/bytes/bytes.ts";
import type { Member } from "../../core/replica/member.ts";
import { CODE } from "../http2/frames.ts";
import { headerBlock } from "../http2/header-encoder.ts";
import type { RequestHead } from "../http2/header-field.ts";
import { MemoryBudget } from "../../core/flow/memory-budget.ts";
import type { Http2Connection } from "../http2/http2-connection.ts";
import type { Http2Stream } from "../http2/http2-stream.ts";
import { Compressor } from "./compression.ts";
import { GrpcCall, type Traffic } from "./grpc-call.ts";
import { Connection, type ConnectionOptions } from "./grpc-connection.ts";
import { type CallStarter, type MethodDeps, starterOf } from "./grpc-methods.ts";
import { type GrpcStatus, statusOf, timeoutMs } from "./grpc-status.ts";
import { type OtherOptions, OtherRequests } from "./other-requests.ts";
import { type MethodCounts, ServedMethod } from "./served-method.ts";

/** The services of one store. */
export interface GrpcStore extends Pick<MethodDeps, "watch" | "authenticator"> {
  readonly services: readonly Service[];
}

/** The services of a namespace. */
export type GrpcNamespace = GrpcStore & Pick<HttpStore, "rate" | "open">;

export interface GrpcServerOptions extends MethodDeps, GrpcStore, ConnectionOptions, OtherOptions {
  readonly member: Member;
  /** Calls that require a leader end after three of these periods without one. */
  readonly electionTimeoutMs: number;
  /** Refuses calls of web pages, which browsers send over TLS; see page-guard.ts. Default: they are allowed. */
  readonly refusePage?: (request: PageRequest) => ApiReply | undefined;
  /** Selects the store of a call. All stores have the same services. undefined, the default, selects the store of these options. */
  readonly storeOf?: (head: RequestHead) => GrpcNamespace | QuorateError | undefined;
  /** Checks the connection of a call to a store whose authentication is off. Default: all are served. */
  readonly guardOpenStore?: (client: { readonly from: string | undefined; readonly isSecure: boolean }) => QuorateError | undefined;
  /** Maximum number of concurrent calls of all connections. Default: `CALLS_MAX`. */
  readonly callsMax?: number;
  /** Maximum size of all incomplete messages, and of all replies that clients have not read yet, in bytes. Default: 512 MiB and 1 GiB. */
  readonly bufferedBytesMax?: number;
}

/** Limit for concurrent calls of all connections. Most are idle streams of about 10 KiB each. */
const CALLS_MAX = 100_000;
/** Approximate memory of a call. Each further block of this size in its headers counts as another call. */
const CALL_BYTES = 4 * 1024;
/** A non-gRPC request counts as several calls: an event stream has a signal, timers and generators. */
export const OTHER_WEIGHT = 4;
/** One with a body also holds a body stream and its first, otherwise uncounted, bytes. */
export const BODY_WEIGHT = 6;
/** Limits for all connections together: incomplete messages, and replies that clients have not read yet. */
const ALL_HELD_BYTES_MAX = 512 * 1024 * 1024;
const ALL_UNSENT_BYTES_MAX = 1024 * 1024 * 1024;
/** Even a client that reads promptly can have this many unread bytes. */
const SHED_BYTES = 64 * 1024;
/** Interval at which deadlines are checked. Clients check their own as well. */
const DEADLINE_CHECK_MS = 50;
/** Number of election timeouts without a leader after which calls that require one end, as in etcd. */
const LEADERLESS_MAX = 3;
const WATCH_PATH = "/etcdserverpb.Watch/Watch";
/** etcd's clients send their API version. Clients can send any value, so the number of label values is limited. */
const CLIENT_VERSIONS_MAX = 16;
const UNKNOWN_VERSION = "unknown";
/** How long `close` waits for replies in progress. */
const CLOSE_GRACE_MS = 5_000;
/** Time for the calls that clients have sent before they learn of a shutdown. */
const GOAWAY_MS = 50;

const OVERDUE = statusOf("deadlineExceeded", "context deadline exceeded");
const STOPPED = statusOf("unavailable", "etcdserver: server stopped");

export class GrpcServer {
  readonly traffic: Traffic = { received: 0, sent: 0 };
  readonly #options: GrpcServerOptions;
  /** By path, such as `/etcdserverpb.KV/Range`. They count the calls for all stores. */
  readonly #methods = new Map<string, ServedMethod>();
  /** Methods of the other stores, by path. */
  readonly #namespaceMethods = new WeakMap<GrpcStore, Map<string, CallStarter>>();
  readonly #serviceNames: ReadonlySet<string>;
  readonly #largeRequests: LargeRequests;
  readonly #compressor: Compressor;
  readonly #others: OtherRequests;
  readonly #connections = new Set<Connection>();
  readonly #heldBytes: MemoryBudget;
  readonly #unsentBytes: MemoryBudget;
  /** No call is overdue before this time on the monotonic clock. */
  #nextDeadlineMs = Infinity;
  readonly #timers: NodeJS.Timeout[];
  /** Number of calls by the version of the client's API and the type of the method. */
  readonly #clients = new Map<string, Map<MethodCounts["type"], number>>();
  /** In units of `CALL_BYTES`. A request counts until its stream closes, which includes the time that its response stays unread. */
  readonly #calls: MemoryBudget;
  #leaderless = 0;
  #closing = false;
  #refusesCalls = false;

  constructor(options: GrpcServerOptions) {
    this.#options = options;
    const { bufferedBytesMax = Infinity } = options;
    this.#heldBytes = new MemoryBudget(Math.min(ALL_HELD_BYTES_MAX, bufferedBytesMax));
    this.#unsentBytes = new MemoryBudget(Math.min(ALL_UNSENT_BYTES_MAX, bufferedBytesMax));
    this.#compressor = new Compressor(bufferedBytesMax, options.scheduler.meters.grpc_compression);
    this.#largeRequests = new LargeRequests(options.scheduler.meters.large_requests);
    this.#calls = new MemoryBudget(options.callsMax ?? CALLS_MAX);
    this.#others = new OtherRequests(options);
    for (const service of options.services) {
      for (const method of service.methods) {
        this.#methods.set(`/${service.name}/${method.name}`, new ServedMethod(service, method, options));
      }
    }
    this.#serviceNames = new Set(options.services.map(({ name }) => name));
    this.#timers = [
      setInterval(() => this.#endOverdue(), DEADLINE_CHECK_MS).unref(),
      setInterval(() => this.#checkLeader(), options.electionTimeoutMs).unref(),
    ];
  }

  /** Serves a connection that uses HTTP/2 from the start. @returns undefined if it is closed */
  readonly accept = (socket: Socket): Pick<Http2Connection, "retainedBytes"> | undefined => {
    if (socket.destroyed) return undefined;
    const connection = new Connection(socket, this.#options, {
      allHeldBytes: this.#heldBytes,
      allUnsentBytes: this.#unsentBytes,
      largeRequests: this.#largeRequests,
      compressor: this.#compressor,
      traffic: this.traffic,
      onOver: (stream) => this.#calls.release(stream.weight),
      onRequest: (stream) => this.#request(stream, connection),
      onClosed: () => void this.#connections.delete(connection),
    });
    this.#connections.add(connection);
    if (this.#closing) connection.http2.close();
    return connection.http2;
  };

  /** Returns the counts of all methods. */
  counts(): MethodCounts[] {
    return [...this.#methods.values()];
  }

  /** Current usage of `callsMax` and `bufferedBytesMax`. */
  get usage(): { readonly calls: number; readonly callsRefused: number; readonly unsentBytes: number } {
    return { calls: this.#calls.used, callsRefused: this.#calls.refused, unsentBytes: this.#unsentBytes.used };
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

  /** Closes connections with unread responses, because the heap is nearly full. @returns their number */
  shed(): number {
    const behind = [...this.#connections].filter(({ http2 }) => !http2.isOver && http2.unsent > SHED_BYTES);
    for (const { http2 } of behind) http2.socket.destroy();
    return behind.length;
  }

  /**
   * Refuses new calls, ends the open ones, and gives replies in progress some time to finish.
   * @param untilWritesEnd awaited before that, once clients have been told to reconnect, so that their writes are answered
   */
  async close(untilWritesEnd?: () => Promise<void>): Promise<void> {
    this.#closing = true;
    for (const timer of this.#timers) clearInterval(timer);
    const closed = [...this.#connections].map(({ untilClosed }) => untilClosed);
    const timeout = setTimeout(() => {
      for (const { http2 } of this.#connections) http2.socket.destroy();
    }, CLOSE_GRACE_MS);
    if (untilWritesEnd !== undefined && closed.length > 0) {
      for (const { http2 } of this.#connections) http2.close();
      await Promise.race([Promise.all(closed), sleep(GOAWAY_MS).then(untilWritesEnd)]);
    }
    this.#refusesCalls = true;
    for (const connection of this.#connections) {
      for (const call of connection.calls.all()) call.finish(STOPPED);
      connection.http2.close();
    }
    await Promise.all(closed);
    clearTimeout(timeout);
  }

  #request(stream: Http2Stream, connection: Connection): void {
    const isCall = isGrpc(stream.head.get("content-type"));
    stream.weight = (isCall ? 1 : stream.hasAll ? OTHER_WEIGHT : BODY_WEIGHT) * (1 + Math.floor(stream.head.bytes / CALL_BYTES));
    const isAdmitted = this.#calls.tryReserve(stream.weight);
    if (!isAdmitted) this.#calls.charge(stream.weight); // a rejected request also holds memory until its stream closes
    if (isCall) this.#guarded(stream, () => this.#call(stream, connection, isAdmitted));
    else if (!isAdmitted) stream.reset(CODE.refusedStream);
    else if (connection.otherQueue.isBehind) connection.otherQueue.enqueue(stream, () => this.#other(stream, connection));
    else this.#other(stream, connection);
  }

  #other(stream: Http2Stream, connection: Connection): void {
    this.#guarded(stream, () => this.#others.take(stream, connection));
  }

  #guarded(stream: Http2Stream, handle: () => void): void {
    try {
      handle();
    } catch (error) {
      this.#options.onInternalError(error, { request: stream.head.path });
      stream.reset(CODE.internal);
    }
  }

  #call(stream: Http2Stream, connection: Connection, isAdmitted: boolean): void {
    const { head } = stream;
    if (head.get("origin") !== undefined && this.#refusesPage(stream, connection)) return;
    const method = this.#methods.get(head.path);
    const beganMs = performance.now();
    let over: (() => void) | null = null;
    const ended = (code: number): void => {
      over?.();
      method?.ended(code, beganMs);
    };
    const call = new GrpcCall(stream, connection, ended, method?.messages);
    connection.calls.add(call);
    if (method === undefined) return call.finish(this.#unknown(head.path));
    method.started++;
    this.#countClient(head.get("client-api-version") ?? UNKNOWN_VERSION, method.type);
    if (this.#refusesCalls) return call.finish(STOPPED);
    if (!isAdmitted) return call.fail(errTooManyRequests());
    if (!this.#admit(call)) return;
    const store = this.#options.storeOf?.(head);
    if (isQuorateError(store)) return call.fail(store);
    const { authenticator } = store ?? this.#options;
    const refusal = (authenticator.isEnabled ? undefined : this.#options.guardOpenStore?.(connection)) ?? store?.rate?.admit();
    if (refusal !== undefined) return call.fail(refusal);
    over = store?.open?.add((why) => call.fail(why)) ?? null;
    const starter = store === undefined ? method.start : this.#starterIn(store, head.path);
    const start = (): void => {
      if (!call.isOver) connection.start(method, starter, call);
    };
    const preparing = authenticator.prepare(call);
    if (preparing === undefined) return start();
    preparing.then(start).catch((error: unknown) => call.fail(error));
  }

  /** Created on the first call, since few clients of namespaces use gRPC. */
  #starterIn(store: GrpcStore, path: string): CallStarter {
    let starters = this.#namespaceMethods.get(store);
    if (starters === undefined) this.#namespaceMethods.set(store, (starters = new Map()));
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
      // Followers detect a dead leader just when its watchers reconnect, and etcd's clients do not retry a rejected watch.
      const mayWait = call.head.path === WATCH_PATH && this.#leaderless < LEADERLESS_MAX;
      if (this.#options.member.status().leaderId === "0" && !mayWait) {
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
    this.#endCalls(OVERDUE, ({ deadlineMs }) => {
      if (deadlineMs > now) this.#nextDeadlineMs = Math.min(this.#nextDeadlineMs, deadlineMs);
      return deadlineMs <= now;
    });
  }

  /** Ends calls in batches, since all of them can be due at once. */
  #endCalls(status: GrpcStatus, isDue: (call: GrpcCall) => boolean): void {
    for (const { calls, http2 } of this.#connections) {
      const due = calls.all().filter(isDue);
      // So that the next search does not find them again.
      for (const call of due) [call.deadlineMs, call.needsLeader] = [Infinity, false];
      this.#options.scheduler.forEach("request", `${http2.socket.remoteAddress} ends`, due, (call) => call.finish(status));
    }
  }

  #checkLeader(): void {
    this.#leaderless = this.#options.member.status().leaderId === "0" ? this.#leaderless + 1 : 0;
    if (this.#leaderless < LEADERLESS_MAX) return;
    const { code, message } = errNoLeader();
    this.#endCalls(statusOf(code, message), (call) => call.needsLeader);
  }
}

function isGrpc(contentType: string | undefined): boolean {
  if (contentType === undefined || !contentType.startsWith("application/grpc")) return false;
  const next = contentType.charAt("application/grpc".length);
  return next === "" || next === "+" || next === ";";
}
