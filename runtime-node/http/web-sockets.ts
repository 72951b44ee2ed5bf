/** WebSockets on Node with the library `ws`: access control, and the timeout of silent clients. */
import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import type { WebSocket, WebSocketServer } from "ws";
import type { Access } from "../../core/api/http/access.ts";
import type { ApiReply, ApiRequest } from "../../core/api/http/exchange.ts";
import type { TextSocket } from "../../core/api/v1/operations/watch-socket.ts";
import { EMPTY } from "../../core/bytes/bytes.ts";
import { InvariantError } from "../../core/invariant.ts";
import type { ConnectionBuffers, Keeper } from "../connections/connection-buffers.ts";
import type { ServedNamespaces } from "../namespaces.ts";
import { headerOf, pageRequestOf } from "./http-exchange.ts";
import { STATUS_CODES } from "./node-http.ts";
import { NodeTextSocket } from "./text-socket.ts";
import type { Scheduler } from "../../core/flow/scheduler.ts";

/** Maximum size of a client's message. */
const MESSAGE_BYTES_MAX = 64 * 1024;
/** Interval of pings. A client that has not answered by the next ping is disconnected. */
const PING_MS = 30_000;
/** Source: RFC 6455 section 7.4.1. */
const GOING_AWAY = 1001;
/** What a client's ping or pong has besides its data: two bytes and the mask (RFC 6455 section 5.2). */
const CONTROL_HEAD_BYTES = 6;

/** The routes that serve WebSockets. */
interface Sockets {
  isAt(path: string): boolean;
  open(request: ApiRequest): Promise<((socket: TextSocket) => void) | ApiReply>;
}

const NO_SOCKETS: Sockets = { isAt: () => false, open: () => Promise.reject(new InvariantError("no WebSocket is served here")) };

export interface WebSocketsOptions {
  readonly scheduler: Scheduler;
  readonly sockets: Sockets;
  readonly access: Access;
  readonly buffers: Pick<ConnectionBuffers, "keptBy">;
  /** Serves requests for other stores than the default one. */
  readonly namespaces?: Pick<ServedNamespaces, "of"> | undefined;
  readonly every: (ms: number, act: () => void) => () => void;
  readonly onError: (error: unknown, request: { readonly method: string; readonly path: string }) => void;
}

export class WebSockets {
  readonly #options: WebSocketsOptions;
  #server: Promise<WebSocketServer> | null = null;
  /** Open sockets, and whether each has answered the last ping. */
  readonly #open = new Map<WebSocket, boolean>();
  readonly #endPings: () => void;

  constructor(options: WebSocketsOptions) {
    this.#options = options;
    this.#endPings = options.every(PING_MS, () => this.#ping());
  }

  /** Whether a request is answered with a WebSocket. Requests for other upgrades, such as HTTP/2, are answered without one. */
  accepts(request: IncomingMessage): boolean {
    return headerOf(request, "upgrade")?.toLowerCase() === "websocket" && this.#placeOf(request).sockets.isAt(pathOf(request).path);
  }

  /** A request that no namespace can serve is not for a socket, and is answered with the reason. */
  #placeOf(request: IncomingMessage): Pick<WebSocketsOptions, "sockets" | "access"> {
    const within = this.#options.namespaces?.of(request);
    if (within === undefined) return this.#options;
    const { access } = this.#options;
    return "sockets" in within ? { sockets: within.sockets, access: within.served.access } : { access, sockets: NO_SOCKETS };
  }

  /** Opens the WebSocket, or refuses the request. Never throws. */
  take(request: IncomingMessage, socket: Duplex, head: Buffer, certificateName: string | undefined): void {
    socket.on("error", () => socket.destroy()); // the client is gone
    this.#take(request, socket, head, certificateName).catch((error: unknown) => {
      this.#options.onError(error, { method: request.method!, path: pathOf(request).path });
      socket.destroy();
    });
  }

  async #take(request: IncomingMessage, socket: Duplex, head: Buffer, certificateName: string | undefined): Promise<void> {
    const header = (name: string): string | undefined => headerOf(request, name);
    const at = pathOf(request);
    const { access, sockets } = this.#placeOf(request);
    const refusal = access.refuseSocket(pageRequestOf(request, at.path, certificateName));
    if (refusal !== undefined) return refuseSocket(socket, refusal);
    const opened = await sockets.open({ method: "GET", ...at, header, certificateName, body: EMPTY });
    if (typeof opened !== "function") return refuseSocket(socket, opened);
    const server = await (this.#server ??= createWebSocketServer());
    server.handleUpgrade(request, socket, head, (made) => {
      this.#open.set(made, true);
      this.#options.buffers.keptBy(request.socket, incompleteMessage(socket, made));
      made.on("pong", () => this.#open.set(made, true));
      made.on("close", () => this.#open.delete(made));
      made.on("error", () => {}); // `ws` closes the socket itself, and first tells the client the code, such as 1009 for a large message
      opened(new NodeTextSocket(made, this.#options.scheduler));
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
    this.#endPings();
    for (const socket of this.#open.keys()) socket.close(GOING_AWAY, "the server is shutting down");
  }
}

/** Follows how much has arrived of the next message, which the library keeps. */
function incompleteMessage(socket: Duplex, made: WebSocket): Keeper {
  const message = { keptBytes: 0 };
  const other = ({ length }: Buffer): void => void (message.keptBytes = Math.max(0, message.keptBytes - CONTROL_HEAD_BYTES - length));
  socket.prependListener("data", ({ length }: Buffer) => (message.keptBytes += length));
  made.on("message", () => (message.keptBytes = 0));
  made.on("ping", other).on("pong", other);
  return message;
}

/** The library is only loaded for the first socket, because it loads Node's modules for TLS. They take 5 MB, which most members need for nothing else. */
async function createWebSocketServer(): Promise<WebSocketServer> {
  const library = await import("ws");
  return new library.WebSocketServer({ noServer: true, maxPayload: MESSAGE_BYTES_MAX, clientTracking: false });
}

function pathOf({ url }: IncomingMessage): { path: string; query: string } {
  const [path, query] = [url!.split("?", 1)[0]!, url!.slice(url!.indexOf("?") + 1)];
  return { path, query: query === url ? "" : query };
}

/** Sends a reply and closes the connection. */
export function refuseSocket(socket: Duplex, { status, headers, body }: ApiReply): void {
  const text = typeof body === "string" ? body : EMPTY;
  const head = Object.entries({ ...headers, "content-length": String(text.length), connection: "close" });
  const lines = [`HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ""}`, ...head.map(([name, value]) => `${name}: ${value}`), "", text];
  socket.end(lines.join("\r\n"), "latin1", () => socket.destroy());
}
