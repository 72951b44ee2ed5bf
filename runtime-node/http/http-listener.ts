/**
 * The HTTP/1.1 listener of Node, plain or over TLS. Requests with a direct route go to its handler, all others to the Fetch app. Timeouts
 * and limits ensure that a slow, silent or broken client costs no more than a connection and a limited buffer (limits.ts).
 */
import type { IncomingMessage, Server as HttpServer, ServerResponse } from "node:http";
import type { Server as HttpsServer } from "node:https";
import type { ListenOptions, Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { guardCertificates } from "../../adapters/node-tls/certificate-guard.ts";
import { LargeRequests } from "../../adapters/node-turns/large-requests.ts";
import type { Access } from "../../core/api/http/access.ts";
import type { ApiReply, ApiRequest, ReplySink } from "../../core/api/http/exchange.ts";
import { noRoomReply, stoppingReply } from "../../core/api/http/pages.ts";
import { Reservation, FREE_BYTES, type MemoryBudget } from "../../core/flow/memory-budget.ts";
import type { RouteTable } from "../../core/api/http/route-table.ts";
import { casedAs } from "./header-case.ts";
import { refuseRequest } from "./client-errors.ts";
import type { ConnectionBuffers, Keeper } from "../connections/connection-buffers.ts";
import { hostOf, sharesPorts } from "../host.ts";
import { HttpExchange, type ResponseSink, headerOf, pageRequestOf } from "./http-exchange.ts";
import {
  BODY_TIMEOUT_MS,
  DEAF_TIMEOUT_MS,
  HEADERS_TIMEOUT_MS,
  HEADER_BYTES_MAX,
  HEADER_LINES_MAX,
  IDLE_TIMEOUT_MS,
  PIPELINED_MAX,
  SHUTDOWN_GRACE_MS,
  TCP_KEEPALIVE_MS,
  TIMEOUT_CHECK_MS,
  TLS_HANDSHAKE_MS,
} from "../limits.ts";
import { onUpgrade } from "./connection-upgrade.ts";
import { createServer } from "./node-http.ts";
import { PipelineOrder } from "./pipeline-order.ts";
import { splitProtocols } from "./protocol-split.ts";
import type { ServedNamespaces } from "../namespaces.ts";
import type { Refusal } from "../observability/log-throttle.ts";
import { RegularServer } from "./fast-path-server.ts";
import { baseOf } from "./request-base.ts";
import { ServerBuffers, headBytesOf } from "../connections/server-buffers.ts";
import { removeAbandoned } from "../connections/socket-file.ts";
import { type WebSockets, refuseSocket } from "./web-sockets.ts";
import type { ListenerTls } from "../tls/listener-tls.ts";
import { loadHttps } from "../../adapters/node-tls/late-modules.ts";
import type { Scheduler } from "../../core/flow/scheduler.ts";
import { throttleClose, throttleHandshakes, tcpSocketOf, allowHalfOpenRequests } from "../../adapters/node-internals/node-internals.ts";

export interface HttpListenerOptions {
  readonly scheduler: Scheduler;
  readonly table: RouteTable;
  readonly access: Access;
  readonly bodyBytesMax: number;
  readonly connectionsMax: number;
  /** For bodies and messages that are incomplete, and for long headers. */
  readonly room: MemoryBudget;
  readonly buffers: ConnectionBuffers;
  /** Answers requests that no route in the table matches. */
  readonly fallback: (request: IncomingMessage, response: ServerResponse) => void;
  /** Called with errors that handlers throw. */
  readonly onError: (error: unknown, request: Pick<ApiRequest, "method" | "path" | "source">) => void;
  /** Handles HTTP/2 connections. Default: HTTP/2 is not supported. */
  readonly onHttp2?: (socket: Socket) => Keeper | undefined;
  /** Handles TLS connections to a plain port; see {@link HttpListener.take}. Default: they are refused. */
  readonly onTls?: (socket: Socket) => void;
  /** Handles requests for WebSockets. Default: WebSockets are not supported. */
  readonly webSockets?: Pick<WebSockets, "accepts" | "take">;
  /** Serves requests for other stores than the default one. */
  readonly namespaces?: Pick<ServedNamespaces, "of" | "isElsewhere">;
  /** Default: plain connections. */
  readonly tls?: ListenerTls;
  /** Called for each connection that was refused during the TLS handshake, with the reason. */
  readonly onRefused?: (refusal: Refusal) => void;
  /** Called for each connection that was closed at once, with the reason. */
  readonly onDropped?: (reason: string) => void;
  /** Shorter timeouts for tests. */
  readonly times?: Partial<ListenerTimes>;
}

/** The reply to plain HTTP on a TLS port. */
const HTTPS_WANTED =
  "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";

/** Timeouts in milliseconds; limits.ts explains them. */
export interface ListenerTimes {
  readonly handshake: number;
  readonly headers: number;
  readonly idle: number;
  readonly body: number;
  readonly deaf: number;
  readonly check: number;
  readonly grace: number;
}

const TIMES: ListenerTimes = {
  handshake: TLS_HANDSHAKE_MS,
  headers: HEADERS_TIMEOUT_MS,
  idle: IDLE_TIMEOUT_MS,
  body: BODY_TIMEOUT_MS,
  deaf: DEAF_TIMEOUT_MS,
  check: TIMEOUT_CHECK_MS,
  grace: SHUTDOWN_GRACE_MS,
};

/** What an exchange needs from its listener. */
export interface DirectPath {
  readonly room: MemoryBudget;
  readonly buffers: ConnectionBuffers;
  readonly bodyBytesMax: number;
  readonly onError: HttpListenerOptions["onError"];
  readonly largeRequests: LargeRequests;
  readonly pipelines: PipelineOrder;
  /** The headers of a reply, as alternating names and values, with CORS but without the length. Always a new array. */
  headOf(reply: ApiReply, request: IncomingMessage, response: ServerResponse): string[];
  stream(sink: ResponseSink, body: (sink: ReplySink) => void): void;
  /** See `Credentials`. */
  certificateNameOf(request: IncomingMessage): string | undefined;
  waitForBody(exchange: HttpExchange): void;
  bodyDone(exchange: HttpExchange): void;
}

/** Counters for the metrics. */
export interface ListenerCounts {
  /** Connections closed at once, because of --max-connections or because the system had no file descriptor for them. */
  connectionsDropped: number;
  /** Requests that were invalid, too large or too slow. */
  clientErrors: number;
  openStreams: number;
}

export class HttpListener implements DirectPath {
  readonly room: MemoryBudget;
  readonly buffers: ConnectionBuffers;
  readonly bodyBytesMax: number;
  readonly onError: HttpListenerOptions["onError"];
  readonly counts: ListenerCounts = { connectionsDropped: 0, clientErrors: 0, openStreams: 0 };
  readonly largeRequests = new LargeRequests();
  readonly pipelines = new PipelineOrder();
  readonly #options: HttpListenerOptions;
  readonly #times: ListenerTimes;
  readonly #server: HttpServer | HttpsServer;
  readonly #streams = new Set<Pick<ReplySink, "end">>();
  readonly #regular: RegularServer;
  /** Cached headers of replies whose header objects are frozen, which many replies share. */
  readonly #heads = new WeakMap<object, readonly string[]>();
  /** Number of pipelined requests whose replies wait for earlier ones. */
  readonly #queued = new WeakMap<Socket, number>();
  /** Of the connections that the fast path has left to Node's server. */
  readonly #kept = new WeakMap<Socket, ServerBuffers>();
  /** Requests with an incomplete body. They are checked periodically, which is cheaper than one timer for each. */
  readonly #bodies = new Set<HttpExchange>();
  /** Number of periodic checks so far. */
  #looks = 0;
  readonly #looking: NodeJS.Timeout;
  /** All connections, including those whose protocol is not known yet or whose handshake is in progress. Node's own list lacks these. */
  readonly #incoming = new Set<Socket>();
  /** Those with TLS, as which they are written to. */
  readonly #secure = new Set<Socket>();
  /** Closes the connections that have sent nothing yet. */
  #closeUnknown = (): void => {};
  #closing = false;

  constructor(options: HttpListenerOptions) {
    this.#options = options;
    this.#times = { ...TIMES, ...options.times };
    this.bodyBytesMax = options.bodyBytesMax;
    this.room = options.room;
    this.buffers = options.buffers;
    this.onError = options.onError;
    const { table, access, tls } = options;
    this.#regular = new RegularServer({
      room: options.room,
      buffers: options.buffers,
      scheduler: options.scheduler,
      largeRequests: this.largeRequests,
      table,
      access,
      isTls: tls !== undefined,
      ...(options.namespaces === undefined ? {} : { namespaces: options.namespaces }),
      onError: options.onError,
      certificateNameOf: (socket) => tls?.certificateNameOf(socket),
      streams: (sink) => this.#streamed(sink),
      bodyBytesMax: options.bodyBytesMax,
      idleChecks: Math.ceil(this.#times.idle / this.#times.check),
    });
    const server = this.#createServer(options.tls);
    server.maxConnections = options.connectionsMax;
    allowHalfOpenRequests(server);
    server.on("drop", () => this.#dropped("too many connections are open"));
    server.on("clientError", (error: NodeJS.ErrnoException, socket: Socket) => {
      if (refuseRequest(error, socket)) this.counts.clientErrors++;
    });
    const host = hostOf(process.versions);
    if (tls !== undefined && host.name === "Node")
      throttleHandshakes(server, {
        scheduler: options.scheduler,
        timeoutMs: this.#times.handshake,
        onFailed: (socket, why) => this.#refused(socket, `TLS: ${why}`),
      });
    // Bun handles all requests itself, and would do so in addition.
    if (sharesPorts(host)) {
      this.#closeUnknown = splitProtocols(server, options.tls !== undefined, {
        onHttp1: (socket, toServer) => this.#regular.serve(socket, () => this.#handOver(socket, toServer)),
        ...(options.onHttp2 === undefined ? {} : { onHttp2: (socket) => this.buffers.keptBy(socket, options.onHttp2!(socket)) }),
        ...(options.onTls === undefined ? {} : { onTls: options.onTls }),
        firstBytesTimeoutMs: this.#times.idle,
        onSilent: () => void this.counts.clientErrors++,
      });
    }
    if (options.tls !== undefined)
      guardCertificates(server as HttpsServer, options.tls, (socket, reason) => this.#refused(socket, `TLS: ${reason}`));
    if (options.webSockets !== undefined) {
      onUpgrade(server, {
        isWanted: (request) => this.#becomesSocket(request),
        take: (request, socket, head) => {
          if (this.#holdHead(request)) options.webSockets!.take(request, socket, head, this.certificateNameOf(request));
          else
            refuseSocket(
              socket.on("error", () => {}),
              noRoomReply(request.url!),
            );
        },
      });
    }
    server.prependListener("connection", (socket: Socket) => {
      options.scheduler.connectionAccepted();
      if (sharesPorts(host)) this.buffers.watch(throttleClose(socket, options.scheduler));
      this.#incoming.add(socket);
      socket.once("close", () => this.#incoming.delete(socket));
    });
    server.prependListener("secureConnection", (socket: Socket) => {
      this.#secure.add(throttleClose(socket, options.scheduler));
      if (sharesPorts(host)) this.buffers.watch(socket);
      if (host.name === "Node") this.buffers.watchTls(socket);
      socket.once("close", () => this.#secure.delete(socket));
    });
    this.#server = server;
    this.#looking = setInterval(() => this.#look(), this.#times.check).unref();
  }

  #handOver(socket: Socket, toServer: (socket: Socket) => void): void {
    const kept = new ServerBuffers();
    this.#kept.set(socket, kept);
    this.buffers.keptBy(socket, kept);
    socket.prependListener("data", kept.arrives);
    toServer(socket);
  }

  #createServer(tls: ListenerTls | undefined): HttpServer | HttpsServer {
    const handle = (request: IncomingMessage, response: ServerResponse): void => this.#handle(request, response);
    const options = {
      maxHeaderSize: HEADER_BYTES_MAX,
      headersTimeout: this.#times.headers,
      requestTimeout: 0, // streams have no end; other bodies have BODY_TIMEOUT_MS
      keepAliveTimeout: this.#times.idle,
      connectionsCheckingInterval: this.#times.check,
      keepAlive: true,
      keepAliveInitialDelay: TCP_KEEPALIVE_MS,
      noDelay: true,
      shouldUpgradeCallback: (request: IncomingMessage) => this.#becomesSocket(request),
    };
    if (tls === undefined) return createServer(options, handle);
    const server = loadHttps().createServer(
      {
        ...options,
        ...tls.current(),
        requestCert: tls.requiresCertificate,
        rejectUnauthorized: tls.requiresCertificate,
        handshakeTimeout: this.#times.handshake,
        ALPNProtocols: this.#options.onHttp2 === undefined ? ["http/1.1"] : ["h2", "http/1.1"],
      },
      handle,
    );
    server.prependListener("connection", (socket: Socket) => {
      void socket.remoteAddress; // makes Node cache the address for remoteOf()
    });
    server.removeAllListeners("tlsClientError"); // Node's own handler replies in plain HTTP
    server.on("tlsClientError", (error, socket) => this.#tlsError(error, socket));
    return server;
  }

  /** Reports the most specific reason: the problem with the certificate, then OpenSSL's reason, then the error message. */
  #tlsError(error: Error & { readonly reason?: string; readonly code?: string }, socket: TLSSocket): void {
    // Only this mistake can be answered over HTTP. The text is that of Go's servers.
    if (error.code === "ERR_SSL_HTTP_REQUEST") tcpSocketOf(socket)?.write(HTTPS_WANTED);
    this.#refused(socket, `TLS: ${socket.authorizationError ?? error.reason ?? error.message}`);
  }

  #dropped(reason: string): void {
    this.counts.connectionsDropped++;
    this.#options.onDropped?.(reason);
  }

  #refused(socket: Socket, reason: string): void {
    this.counts.clientErrors++;
    this.#options.onRefused?.({ remote: remoteOf(socket), reason });
    socket.destroy();
  }

  /** Starts to listen. @returns the port @throws the system's error, such as EADDRINUSE or EACCES */
  listen(host: string, port: number): Promise<number> {
    return this.#listen({ host, port });
  }

  /** Starts to listen on a Unix socket. @param path of its file, which is removed when the listener closes @returns 0 */
  async listenOnSocket(path: string): Promise<number> {
    await removeAbandoned(path);
    return this.#listen({ path });
  }

  #listen(at: ListenOptions): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#server.once("error", reject);
      this.#server.listen({ ...at, backlog: 1024 }, () => {
        this.#server.off("error", reject);
        // A connection that the system does not hand over, for example because no file descriptor is left. The listener goes on.
        this.#server.on("error", (error) => this.#dropped(error.message));
        const address = this.#server.address();
        resolve(typeof address === "object" && address !== null ? address.port : 0);
      });
    });
  }

  /** Used instead of {@link listen} if this listener gets its connections through {@link take}, from another listener on the same port. */
  shareAPort(): void {
    // Node tracks connections and their timeouts only after the server has emitted "listening".
    this.#server.emit("listening");
  }

  /** Handles a connection that another listener has accepted and counted. Bytes that it has read must have been put back. */
  take(socket: Socket): void {
    this.#server.emit("connection", socket);
  }

  /** Number of open connections that this listener has accepted itself. */
  connections(): Promise<number> {
    return new Promise((resolve) => this.#server.getConnections((error, count) => resolve(error ? 0 : count)));
  }

  /**
   * Stops accepting connections, ends streams, and lets running requests finish for a limited time. Resolves when all connections are
   * closed.
   */
  close(): Promise<void> {
    this.#closing = true;
    // A server that shares a port is not listening, but its connections must end too.
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve())).then(() => this.#incomingGone());
    for (const stream of [...this.#streams]) stream.end();
    this.#regular.close();
    this.#closeUnknown();
    this.#server.closeIdleConnections();
    const sweep = setInterval(() => this.#server.closeIdleConnections(), 50);
    const cut = setTimeout(() => {
      this.#server.closeAllConnections();
      for (const socket of this.#incoming) socket.destroy();
    }, this.#times.grace);
    return closed.finally(() => {
      clearInterval(this.#looking);
      clearInterval(sweep);
      clearTimeout(cut);
    });
  }

  /** Closes the connections whose clients have not read what was sent, because the heap is nearly used up. @returns their number */
  shed(): number {
    const behind = [...this.#incoming, ...this.#secure].filter((socket) => socket.writableNeedDrain);
    for (const socket of behind) socket.destroy();
    return behind.length;
  }

  #incomingGone(): Promise<void> {
    return new Promise((resolve) => {
      const look = (): void => {
        if (this.#incoming.size === 0) resolve();
        for (const socket of this.#incoming) return void socket.once("close", look);
      };
      look();
    });
  }

  /** Whether a request becomes a WebSocket. Others are handled as normal requests, which report what is wrong. */
  #becomesSocket(request: IncomingMessage): boolean {
    const { access, webSockets, tls } = this.#options;
    if (webSockets?.accepts(request) !== true || this.#closing) return false;
    return access.anyHost || tls !== undefined || access.refuseHost(headerOf(request, "host")) === undefined;
  }

  #handle(request: IncomingMessage, response: ServerResponse): void {
    this.#kept.get(request.socket)?.began(request, response);
    if (response.socket !== null) return this.#inTurn(request, response);
    this.buffers.grew(request.socket);
    if (this.#countQueued(request.socket, response)) this.pipelines.enter(request.socket, () => this.#inTurn(request, response));
  }

  #inTurn(request: IncomingMessage, response: ServerResponse): void {
    if (this.#options.scheduler.tryRun("request")) return this.#route(request, response);
    const { socket, method = "", url = "" } = request;
    const route = this.#options.table.find(method, url.split("?", 1)[0]!);
    const begin = (): void => void (socket.destroyed || this.#route(request, response));
    const flow = `${socket.remoteAddress} ${route === undefined ? "other" : method + route.path}`;
    this.#options.scheduler.enqueue("request", flow, this.pipelines.postpone(socket, begin));
  }

  #route(request: IncomingMessage, response: ServerResponse): void {
    const within = this.#options.namespaces?.of(request);
    if (within !== undefined && "status" in within) return this.#answer(request, response, within);
    const { access, table } = within?.served ?? this.#options;
    const { fallback } = within ?? this.#options;
    if (request.rawHeaders.length > 2 * HEADER_LINES_MAX) return this.#refuseFlood(response);
    const url = request.url!;
    const mark = url.indexOf("?");
    const path = mark < 0 ? url : url.slice(0, mark);
    if (this.#closing) return this.#answer(request, response, stoppingReply(path));
    if (!this.#holdHead(request, response)) {
      response.shouldKeepAlive = false; // the parser would keep its memory for them
      return this.#answer(request, response, noRoomReply(path));
    }
    if (!access.anyHost && this.#options.tls === undefined) {
      const refusal = access.refuseHost(headerOf(request, "host"));
      if (refusal !== undefined) return this.#answer(request, response, refusal);
    }
    if (request.method === "OPTIONS") return this.#answer(request, response, access.preflight());
    if (headerOf(request, "origin") !== undefined || headerOf(request, "sec-fetch-site") !== undefined) {
      const refusal = access.refusePage(pageRequestOf(request, path, this.certificateNameOf(request)));
      if (refusal !== undefined) return this.#answer(request, response, refusal);
    }
    const route = table.find(request.method!, path);
    if (route === undefined) return fallback(request, response);
    new HttpExchange(request, response, route, this, { path, query: mark < 0 ? "" : url.slice(mark + 1) }).run();
  }

  /** Counts long headers, which a request keeps while it waits or streams. @returns false if there is no room for them */
  #holdHead(request: IncomingMessage, response?: ServerResponse): boolean {
    const { socket } = request;
    const bytes = headBytesOf(request);
    if (bytes <= FREE_BYTES || socket.destroyed) return true;
    const head = new Reservation(this.room);
    if (!head.tryGrow(bytes)) return false;
    // By either, since a reply that waits behind others is not told when its connection is closed.
    const release = (): void => {
      socket.off("close", release);
      head.release();
    };
    socket.on("close", release);
    response?.on("close", release);
    return true;
  }

  #answer(request: IncomingMessage, response: ServerResponse, reply: ApiReply): void {
    const body = reply.body as string;
    response.writeHead(reply.status, [...this.headOf(reply, request, response), "content-length", String(body.length)]);
    response.end(request.method === "HEAD" ? undefined : body, "latin1");
  }

  headOf(sent: ApiReply, request: IncomingMessage, response: ServerResponse): string[] {
    const { access } = this.#options;
    const { location } = sent.headers;
    const isWithin = location?.startsWith("/") === true && this.#options.namespaces !== undefined;
    const reply = isWithin ? { ...sent, headers: { ...sent.headers, location: baseOf(request) + location } } : sent;
    const isLast = request.socket.readableEnded && (this.#queued.get(request.socket) ?? 0) === 0;
    if (this.#closing || isLast) response.shouldKeepAlive = false;
    if (!access.openToAll) return flat(access.headersFor(reply, headerOf(request, "origin"), request.url!), request.url!);
    let head = this.#heads.get(reply.headers);
    if (head === undefined) {
      head = flat(access.headersFor(reply, undefined, request.url!), request.url!);
      if (!Object.isFrozen(reply.headers)) return head as string[];
      this.#heads.set(reply.headers, head);
    }
    return head.slice();
  }

  stream(sink: ResponseSink, body: (sink: ReplySink) => void): void {
    sink.onEnded = this.#streamed(sink);
    body(sink);
  }

  /** Counts a stream. @returns a function to call when it has ended */
  #streamed(sink: Pick<ReplySink, "end">): () => void {
    this.#streams.add(sink);
    this.counts.openStreams++;
    return () => {
      if (this.#streams.delete(sink)) this.counts.openStreams--;
    };
  }

  certificateNameOf({ socket }: IncomingMessage): string | undefined {
    return this.#options.tls?.certificateNameOf(socket);
  }

  waitForBody(exchange: HttpExchange): void {
    exchange.waitingSince = this.#looks;
    this.#bodies.add(exchange);
  }

  bodyDone(exchange: HttpExchange): void {
    this.#bodies.delete(exchange);
  }

  #look(): void {
    this.#regular.check();
    this.#lookForSlowBodies();
    this.buffers.check();
    this.#options.scheduler.forEach("connection", "sweep", this.buffers.deaf(this.#times.deaf), (socket) => socket.destroy());
  }

  #lookForSlowBodies(): void {
    this.#looks++;
    const looksMax = this.#times.body / this.#times.check;
    for (const exchange of this.#bodies) {
      if (exchange.isGone()) this.#bodies.delete(exchange);
      else if (this.#looks - exchange.waitingSince > looksMax) exchange.bodyOverdue();
      else return; // the rest arrived later
    }
  }

  /** Counts a pipelined request. @returns false if the connection has too many and was closed */
  #countQueued(socket: Socket, response: ServerResponse): boolean {
    const waiting = (this.#queued.get(socket) ?? 0) + 1;
    if (waiting > PIPELINED_MAX) {
      this.counts.clientErrors++;
      socket.destroy();
      return false;
    }
    socket.setMaxListeners(3 * PIPELINED_MAX);
    this.#queued.set(socket, waiting);
    response.once("socket", () => void this.#queued.set(socket, this.#queued.get(socket)! - 1));
    return true;
  }

  #refuseFlood(response: ServerResponse): void {
    this.counts.clientErrors++;
    response.writeHead(431, { "content-type": "text/plain; charset=utf-8", connection: "close" });
    response.end("431 Request Header Fields Too Large\n");
  }
}

/** The client's address. A TLS socket that Node has closed no longer knows it, but the plain socket below has cached it. */
function remoteOf(socket: Socket): string {
  return socket.remoteAddress ?? tcpSocketOf(socket)?.remoteAddress ?? "?";
}

function flat(headers: Readonly<Record<string, string>>, path: string): string[] {
  const cased = casedAs(path);
  const out: string[] = [];
  for (const name in headers) out.push(cased(name), headers[name]!);
  return out;
}
