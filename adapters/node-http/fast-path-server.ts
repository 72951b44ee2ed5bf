/** The connections of a listener that are on the fast path (fast-path-connection.ts), and their timeouts. */
import type { Socket } from "node:net";
import { FastPathConnection } from "./fast-path-connection.ts";
import type { Http1Context } from "./http1-exchange.ts";

export class FastPathServer {
  readonly #context: Http1Context;
  readonly #connections = new Set<FastPathConnection>();

  constructor(context: Http1Context) {
    this.#context = context;
  }

  /** @param handOver passes the connection to `node:http` */
  serve(socket: Socket, handOver: () => void): void {
    const connection = new FastPathConnection(socket, this.#context, () => {
      this.#connections.delete(connection);
      handOver();
    });
    this.#context.buffers.setBufferHolder(socket, connection);
    this.#connections.add(connection);
    socket.once("close", () => {
      this.#connections.delete(connection);
      connection.closed();
    });
  }

  /** Call this every `times.check` milliseconds. Stalled requests go to `node:http`, which has timeouts for them. */
  checkTimeouts(): void {
    const { idle, check } = this.#context.times;
    const expired: FastPathConnection[] = [];
    for (const connection of this.#connections) {
      const quietMs = connection.quietChecks++ * check;
      if (connection.isIdle) {
        if (quietMs > idle) expired.push(connection);
      } else if (!connection.isBusy && quietMs > check) connection.leave();
    }
    this.#context.scheduler.forEach(
      "connection",
      "sweep",
      expired,
      ({ quietChecks, isIdle, socket }) => void (isIdle && quietChecks > 0 && socket.destroySoon()),
    );
  }

  closeIdle(): void {
    for (const { isIdle, socket } of this.#connections) {
      // Each `destroySoon` would add a listener to such a socket.
      const isFlushing = socket.writableEnded && !socket.writableFinished;
      if (isIdle && !isFlushing) socket.destroySoon();
    }
  }
}
