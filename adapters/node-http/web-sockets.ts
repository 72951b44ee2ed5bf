/** The WebSocket transport on Node, with the library `ws`: the upgrade, and pings that detect dead clients. */
import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import type { WebSocket, WebSocketServer } from "ws";
import type { ApiReply } from "../../core/api/http/exchange.ts";
import type { Pipeline } from "../../core/api/http/pipeline.ts";
import type { HeaderList } from "../../core/api/http/reply-headers.ts";
import type { TextSocket } from "../../core/api/http/text-socket.ts";
import type { Scheduler } from "../../core/flow/scheduler.ts";
import type { ConnectionBuffers, BufferHolder } from "./connections/connection-buffers.ts";
import { type Http1Context, Http1Exchange, headOf } from "./http1-exchange.ts";
import { encodeHead } from "./reply-head.ts";
import { NodeTextSocket } from "./text-socket.ts";

/** Maximum size of a client's message. */
const MESSAGE_BYTES_MAX = 64 * 1024;
/** Ping interval. A client that has not answered by the next ping is disconnected. */
const PING_MS = 30_000;
/** Source: RFC 6455 section 7.4.1. */
const GOING_AWAY = 1001;
/** Frame overhead of a client's ping or pong: two bytes and the mask (RFC 6455 section 5.2). */
const CONTROL_HEAD_BYTES = 6;

export interface WebSocketsOptions {
  readonly pipeline: Pipeline;
  readonly scheduler: Scheduler;
  readonly buffers: Pick<ConnectionBuffers, "setBufferHolder">;
  readonly every: (ms: number, callback: () => void) => () => void;
}

type OnSocket = (socket: TextSocket) => void;

export class WebSockets {
  readonly #options: WebSocketsOptions;
  #server: Promise<WebSocketServer> | null = null;
  /** Open sockets, and whether each has answered the last ping. */
  readonly #open = new Map<WebSocket, boolean>();
  readonly #stopPings: () => void;

  constructor(options: WebSocketsOptions) {
    this.#options = options;
    this.#stopPings = options.every(PING_MS, () => this.#ping());
  }

  /** Whether a request asks for a WebSocket at a path that has one. */
  accepts({ method, url, headers }: IncomingMessage): boolean {
    return method === "GET" && headers.upgrade?.toLowerCase() === "websocket" && this.#options.pipeline.hasSocketAt(url!);
  }

  /**
   * Handles an `upgrade` event: the pipeline opens the WebSocket or refuses it. Never throws.
   * @param refusal sent without routing the request
   */
  take(request: IncomingMessage, socket: Duplex, head: Buffer, context: Http1Context, refusal?: ApiReply): void {
    const { pipeline } = context;
    socket.on("error", () => socket.destroy());
    const exchange: UpgradeExchange = new UpgradeExchange(request, context, (onSocket) => {
      this.accept(request, socket, head, onSocket).catch((error: unknown) => pipeline.abort(exchange, error));
    });
    if (refusal === undefined) pipeline.serve(exchange);
    else pipeline.reply(exchange, refusal);
  }

  /** Completes the handshake of a request that the pipeline has allowed. */
  async accept(request: IncomingMessage, socket: Duplex, head: Buffer, onSocket: OnSocket): Promise<void> {
    const server = await (this.#server ??= createWebSocketServer());
    server.handleUpgrade(request, socket, head, (webSocket) => {
      this.#open.set(webSocket, true);
      this.#options.buffers.setBufferHolder(request.socket, incompleteMessage(socket, webSocket));
      webSocket.on("pong", () => this.#open.set(webSocket, true));
      webSocket.on("close", () => this.#open.delete(webSocket));
      webSocket.on("error", () => {}); // `ws` closes the socket itself, with a code such as 1009 for a large message
      onSocket(new NodeTextSocket(webSocket, this.#options.scheduler));
    });
  }

  #ping(): void {
    this.#options.scheduler.forEach("connection", "sweep", [...this.#open.keys()], (socket) => {
      const answered = this.#open.get(socket);
      if (answered === false) socket.terminate();
      if (answered !== true) return;
      this.#open.set(socket, false);
      socket.ping();
    });
  }

  /** Closes all sockets with the code that tells clients to reconnect elsewhere. */
  close(): void {
    this.#stopPings();
    for (const socket of this.#open.keys()) socket.close(GOING_AWAY, "the server is shutting down");
  }
}

/** Node's parser has released the connection, so a reply other than the upgrade is written to the socket and closes it. */
class UpgradeExchange extends Http1Exchange {
  readonly #accept: (onSocket: OnSocket) => void;

  constructor(request: IncomingMessage, context: Http1Context, accept: (onSocket: OnSocket) => void) {
    super(headOf(request), request.socket, context);
    this.#accept = accept;
  }

  override get canUpgrade(): boolean {
    return true;
  }

  write({ status, body, onSocket }: ApiReply, headers: HeaderList): void {
    const { socket } = this;
    this.stopWatching?.();
    if (onSocket !== undefined) return this.#accept(onSocket);
    const head = `${encodeHead(status, headers, this.path)}connection: close\r\n`;
    const end = (text = ""): void => void socket.end(text, "latin1", () => socket.destroy());
    if (typeof body === "string") return end(`${head}content-length: ${body.length}\r\n\r\n${body}`);
    socket.write(`${head}\r\n`, "latin1");
    this.writeStream(body, { stream: socket, end });
  }
}

/** Tracks how much of the next message the library has buffered. */
function incompleteMessage(socket: Duplex, webSocket: WebSocket): BufferHolder {
  const message = { retainedBytes: 0 };
  const control = ({ length }: Buffer): void =>
    void (message.retainedBytes = Math.max(0, message.retainedBytes - CONTROL_HEAD_BYTES - length));
  socket.prependListener("data", ({ length }: Buffer) => (message.retainedBytes += length));
  webSocket.on("message", () => (message.retainedBytes = 0));
  webSocket.on("ping", control).on("pong", control);
  return message;
}

/** Loads the library for the first socket, since many members never serve one. */
async function createWebSocketServer(): Promise<WebSocketServer> {
  const library = await import("ws");
  return new library.WebSocketServer({ noServer: true, maxPayload: MESSAGE_BYTES_MAX, clientTracking: false });
}
