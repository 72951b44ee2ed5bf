/** The `node:http` transport: admits the requests that Node's server has parsed, in order and within the limits for one connection. */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { overloadedReply, stoppingReply, textPage } from "../../core/api/http/pages.ts";
import { FREE_BYTES, Reservation } from "../../core/flow/memory-budget.ts";
import { parseFromStream, throttleReads } from "../node-internals/node-internals.ts";
import { ServerBuffers, headBytesOf } from "./connections/server-buffers.ts";
import { refuseRequest } from "./client-errors.ts";
import { onUpgrade } from "./connection-upgrade.ts";
import type { Http1Context } from "./http1-exchange.ts";
import { HEADER_LINES_MAX, PIPELINED_MAX } from "./limits.ts";
import { type NodeContext, NodeExchange } from "./node-exchange.ts";
import { PipelineOrder } from "./pipeline-order.ts";
import type { WebSockets } from "./web-sockets.ts";

export class NodeRequests {
  readonly #context: NodeContext;
  readonly #webSockets: Pick<WebSockets, "accepts" | "take"> | undefined;
  readonly #buffered = new WeakMap<Socket, ServerBuffers>();

  constructor(context: Http1Context, webSockets: Pick<WebSockets, "accepts" | "take"> | undefined) {
    this.#context = { ...context, order: new PipelineOrder(), queued: new WeakMap(), incomplete: new Set() };
    this.#webSockets = webSockets;
  }

  /** Handles the requests of a server from now on. */
  attach(server: Server): void {
    server.on("request", (request, response) => this.#admit(request, response));
    server.on("clientError", (error: NodeJS.ErrnoException, socket: Socket) => {
      if (refuseRequest(error, socket)) this.#context.tracker.counts.clientErrors++;
    });
    if (this.#webSockets === undefined) return;
    onUpgrade(server, {
      isWanted: (request) => this.shouldUpgrade(request),
      take: (request, socket, head) => {
        const refusal = this.#reserveHead(request) ? undefined : overloadedReply(request.url!);
        this.#webSockets!.take(request, socket, head, this.#context, refusal);
      },
    });
  }

  /** Whether a request may become a WebSocket. Other offers to upgrade are ignored. */
  shouldUpgrade(request: IncomingMessage): boolean {
    return !this.#context.tracker.isDraining && this.#webSockets?.accepts(request) === true;
  }

  /** Gives a connection to Node's parser. Bytes that were read from it must have been put back. */
  adopt(socket: Socket, toServer: (socket: Socket) => void): void {
    const buffered = new ServerBuffers();
    this.#buffered.set(socket, buffered);
    this.#context.buffers.setBufferHolder(socket, buffered);
    socket.pause().prependListener("data", buffered.arrives);
    parseFromStream(socket);
    toServer(socket);
    throttleReads(socket, this.#context.scheduler);
    socket.resume();
  }

  /** Call this every `times.check` milliseconds. */
  checkTimeouts(): void {
    for (const exchange of this.#context.incomplete) exchange.checkBodyTimeout();
  }

  #admit(request: IncomingMessage, response: ServerResponse): void {
    const { buffers, order, queued, tracker } = this.#context;
    const { socket } = request;
    this.#buffered.get(socket)?.began(request, response);
    if (response.socket !== null) return this.#schedule(request, response);
    // A pipelined request: its reply waits for earlier ones.
    buffers.grew(socket);
    const waiting = (queued.get(socket) ?? 0) + 1;
    if (waiting > PIPELINED_MAX) {
      tracker.counts.clientErrors++;
      return void socket.destroy();
    }
    socket.setMaxListeners(3 * PIPELINED_MAX);
    queued.set(socket, waiting);
    response.once("socket", () => void queued.set(socket, queued.get(socket)! - 1));
    order.enter(socket, () => this.#schedule(request, response));
  }

  #schedule(request: IncomingMessage, response: ServerResponse): void {
    const { scheduler, pipeline, order } = this.#context;
    if (scheduler.tryRun("request")) return this.#start(request, response);
    const { socket, method = "", url = "" } = request;
    const route = pipeline.peek(method, url);
    const start = (): void => void (socket.destroyed || this.#start(request, response));
    scheduler.enqueue(
      "request",
      `${socket.remoteAddress} ${route === undefined ? "other" : method + route.path}`,
      order.postpone(socket, start),
    );
  }

  #start(request: IncomingMessage, response: ServerResponse): void {
    const { pipeline, tracker } = this.#context;
    const exchange = new NodeExchange(request, response, this.#context);
    const destination = pipeline.route(exchange);
    if (request.rawHeaders.length > 2 * HEADER_LINES_MAX) {
      tracker.counts.clientErrors++;
      exchange.refuse(textPage(431, "431 Request Header Fields Too Large\n"));
    } else if (tracker.isDraining) exchange.refuse(stoppingReply(exchange.path));
    else if (!this.#reserveHead(request, response)) exchange.refuse(overloadedReply(exchange.path));
    else if ("status" in destination) pipeline.reply(exchange, destination);
    else exchange.run(destination);
  }

  /** Reserves memory for long headers, which a request holds while it waits or streams. @returns false if the budget is exhausted */
  #reserveHead(request: IncomingMessage, response?: ServerResponse): boolean {
    const { socket } = request;
    const bytes = headBytesOf(request);
    if (bytes <= FREE_BYTES || socket.destroyed) return true;
    const reservation = new Reservation(this.#context.requestBudget);
    if (!reservation.tryGrow(bytes)) return false;
    const release = (): void => {
      socket.off("close", release);
      reservation.release();
    };
    socket.on("close", release); // a queued response gets no event when its connection closes
    response?.on("close", release);
    return true;
  }
}
