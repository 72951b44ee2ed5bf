/** Tracks the open connections and streams of a listener, for metrics, load shedding and shutdown. */
import type { Server, Socket } from "node:net";
import type { ReplySink } from "../../core/api/http/exchange.ts";
import type { ConnectionBuffers } from "./connections/connection-buffers.ts";
import { throttleClose } from "../node-internals/node-internals.ts";
import type { Scheduler } from "../../core/flow/scheduler.ts";

/** Deno and Bun emulate only parts of Node's sockets. */
export type Runtime = "Node" | "Deno" | "Bun";

/** Counters for the metrics. */
export interface ListenerCounts {
  /** Connections closed at once, because of --max-connections or because the system had no file descriptor for them. */
  connectionsDropped: number;
  /** Requests that were invalid, too large or too slow. */
  clientErrors: number;
  openStreams: number;
}

export class ConnectionTracker {
  readonly counts: ListenerCounts = { connectionsDropped: 0, clientErrors: 0, openStreams: 0 };
  /** Whether connections must close after their next reply. */
  isDraining = false;
  /** TCP sockets. Node's own list lacks those that are in the TLS handshake or use another protocol. */
  readonly #sockets = new Set<Socket>();
  readonly #tlsSockets = new Set<Socket>();
  readonly #streams = new Set<ReplySink>();

  /** Tracks every connection of a server from now on. */
  attach(server: Server, { buffers, scheduler, runtime }: { buffers: ConnectionBuffers; scheduler: Scheduler; runtime: Runtime }): void {
    const track = (sockets: Set<Socket>, socket: Socket): void => {
      if (runtime !== "Bun") buffers.watch(throttleClose(socket, scheduler));
      sockets.add(socket);
      socket.once("close", () => sockets.delete(socket));
    };
    server.prependListener("connection", (socket: Socket) => track(this.#sockets, socket));
    server.prependListener("secureConnection", (socket: Socket) => {
      track(this.#tlsSockets, socket);
      if (runtime === "Node") buffers.watchTls(socket);
    });
  }

  addStream(sink: ReplySink): void {
    this.counts.openStreams = this.#streams.add(sink).size;
  }

  removeStream(sink: ReplySink): void {
    if (this.#streams.delete(sink)) this.counts.openStreams--;
  }

  /** Closes the connections that are under backpressure, to free memory. @returns their number */
  shed(): number {
    const slow = [...this.#sockets, ...this.#tlsSockets].filter((socket) => socket.writableNeedDrain);
    for (const socket of slow) socket.destroy();
    return slow.length;
  }

  /** Ends all streams. Resolves when all connections are closed. */
  async drain(): Promise<void> {
    this.isDraining = true;
    for (const stream of [...this.#streams]) stream.end();
    for (const socket of this.#sockets) await new Promise((resolve) => socket.once("close", resolve));
  }

  destroyAll(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}
