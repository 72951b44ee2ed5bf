/**
 * Serves a pipeline on one address. The acceptor passes HTTP/1 connections to the fast path, which hands a connection over to `node:http`
 * at the first request that it cannot parse. A slow, silent or broken client costs only a connection and a bounded buffer (limits.ts).
 */
import type { Socket } from "node:net";
import { LargeRequests } from "./large-requests.ts";
import type { BufferHolder } from "./connections/connection-buffers.ts";
import { Acceptor, type AcceptorOptions } from "./acceptor.ts";
import { ConnectionTracker } from "./connection-tracker.ts";
import { FastPathServer } from "./fast-path-server.ts";
import type { Http1Context } from "./http1-exchange.ts";
import { LISTENER_TIMES, type ListenerTimes } from "./limits.ts";
import { NodeRequests } from "./node-requests.ts";
import type { WebSockets } from "./web-sockets.ts";

export interface HttpListenerOptions
  extends
    Pick<Http1Context, "pipeline" | "scheduler" | "requestBudget" | "buffers">,
    Pick<AcceptorOptions, "runtime" | "connectionsMax" | "tls" | "onTls" | "onRefused" | "onDropped"> {
  /** If false, `node:http` parses all HTTP/1 requests. */
  readonly fastPath: boolean;
  /** Handles HTTP/2 connections. Default: HTTP/2 is not supported. */
  readonly onHttp2?: ((socket: Socket) => BufferHolder | undefined) | undefined;
  /** Default: WebSockets are not supported. */
  readonly webSockets?: Pick<WebSockets, "accepts" | "take">;
  /** Shorter timeouts for tests. */
  readonly times?: Partial<ListenerTimes>;
}

/** Interval at which a shutdown closes the connections that have become idle. */
const SWEEP_MS = 50;

export class HttpListener {
  readonly acceptor: Acceptor;
  readonly tracker = new ConnectionTracker();
  readonly #fastPath: FastPathServer;
  readonly #times: ListenerTimes;
  readonly #timeoutCheck: NodeJS.Timeout;

  constructor(options: HttpListenerOptions) {
    const { buffers, scheduler, onHttp2 } = options;
    const { tracker } = this;
    const times = (this.#times = { ...LISTENER_TIMES, ...options.times });
    const context: Http1Context = { ...options, tracker, times, largeRequests: new LargeRequests(options.scheduler.meters.large_requests) };
    const nodeRequests = new NodeRequests(context, options.webSockets);
    this.#fastPath = new FastPathServer(context);
    this.acceptor = new Acceptor({
      ...options,
      times,
      counts: tracker.counts,
      shouldUpgrade: (request) => nodeRequests.shouldUpgrade(request),
      onHttp1: (socket, toServer) => {
        const handOver = (): void => nodeRequests.adopt(socket, toServer);
        if (options.fastPath) this.#fastPath.serve(socket, handOver);
        else handOver();
      },
      onHttp2: onHttp2 && ((socket) => buffers.setBufferHolder(socket, onHttp2(socket))),
    });
    const { server } = this.acceptor;
    nodeRequests.attach(server);
    tracker.attach(server, options);
    // One periodic check is cheaper than a timer for each connection.
    this.#timeoutCheck = setInterval(() => {
      this.#fastPath.checkTimeouts();
      nodeRequests.checkTimeouts();
      buffers.check();
      scheduler.forEach("connection", "sweep", buffers.stalledSockets(times.stalled), (socket) => socket.destroy());
    }, times.check).unref();
  }

  /** Stops accepting connections, ends streams, and gives running requests a grace period. Resolves when all connections are closed. */
  async close(): Promise<void> {
    const { server } = this.acceptor;
    const closed = Promise.all([this.acceptor.close(), this.tracker.drain()]);
    const closeIdle = (): void => {
      this.#fastPath.closeIdle();
      server.closeIdleConnections();
    };
    closeIdle();
    const sweep = setInterval(closeIdle, SWEEP_MS);
    const deadline = setTimeout(() => {
      server.closeAllConnections();
      this.tracker.destroyAll();
    }, this.#times.grace);
    await closed;
    clearInterval(this.#timeoutCheck);
    clearInterval(sweep);
    clearTimeout(deadline);
  }
}
