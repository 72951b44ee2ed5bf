/** An open `ws` WebSocket, with backpressure on output and scheduling of input. */
import type { RawData, WebSocket } from "ws";
import type { TextSocket } from "../../core/api/http/text-socket.ts";
import type { Scheduler } from "../../core/flow/scheduler.ts";

/** With more unsent bytes than this, nothing is written until the client has read. */
const BUFFERED_BYTES_MAX = 256 * 1024;

/** What the scheduler is charged per message. Opening a v1 watch costs more than a gRPC message. */
const MESSAGE_TASKS = 2;

export class NodeTextSocket implements TextSocket {
  readonly #socket: WebSocket;
  readonly #scheduler: Scheduler;
  /** Messages that wait for the last fragment of another one; null if none is in progress. */
  #behind: (() => void)[] | null = null;
  /** Listener calls that wait for the scheduler; null if there are none. */
  #arrived: (() => void)[] | null = null;
  #isHeld = false;

  constructor(socket: WebSocket, scheduler: Scheduler) {
    this.#socket = socket;
    this.#scheduler = scheduler;
    socket.once("close", () => this.#sendBehind());
  }

  send(text: string): Promise<void> {
    const behind = this.#behind;
    return behind === null ? this.#write(text, true) : new Promise((resolve) => behind.push(() => resolve(this.#write(text, true))));
  }

  sendPart(text: string, isLast: boolean): Promise<void> {
    const written = this.#write(text, isLast);
    if (isLast) this.#sendBehind();
    else if (this.#socket.readyState !== this.#socket.CLOSED) this.#behind ??= [];
    return written;
  }

  #sendBehind(): void {
    const all = this.#behind ?? [];
    this.#behind = null;
    for (const send of all) send();
  }

  #write(text: string, fin: boolean): Promise<void> {
    const socket = this.#socket;
    return new Promise((resolve) => {
      if (socket.readyState !== socket.OPEN) return resolve();
      // The callback runs when the data was passed to the kernel, or with an error. Then the socket is closing, which is reported separately.
      socket.send(text, { fin }, () => resolve());
      if (socket.bufferedAmount < BUFFERED_BYTES_MAX) resolve();
    });
  }

  close(code: number, reason: string): void {
    this.#socket.close(code, reason);
  }

  onMessage(listener: (text: string) => void): void {
    this.#socket.on("message", (data, isBinary) => this.#schedule(() => listener(isBinary ? "" : decodeFrame(data))));
  }

  onClose(listener: () => void): void {
    if (this.#socket.readyState === this.#socket.CLOSED) listener();
    else this.#socket.once("close", () => this.#schedule(listener));
  }

  hold(isHeld: boolean): void {
    this.#isHeld = isHeld;
    this.#readOrNot();
  }

  #readOrNot(): void {
    if (this.#isHeld || this.#arrived !== null) this.#socket.pause();
    else this.#socket.resume();
  }

  #schedule(notify: () => void): void {
    if (this.#arrived !== null) this.#arrived.push(notify);
    else if (this.#scheduler.tryRun("message", MESSAGE_TASKS)) notify();
    else void this.#notifyLater((this.#arrived = [notify]));
  }

  /** @param arrived keeps growing with messages that `ws` has already read */
  async #notifyLater(arrived: readonly (() => void)[]): Promise<void> {
    this.#readOrNot();
    for (const notify of arrived) {
      if (!this.#scheduler.tryRun("message", MESSAGE_TASKS)) await this.#scheduler.yield("message", this, MESSAGE_TASKS);
      notify();
    }
    this.#arrived = null;
    this.#readOrNot();
  }
}

function decodeFrame(data: RawData): string {
  return (Array.isArray(data) ? Buffer.concat(data) : Buffer.from(data as Buffer)).toString("utf8");
}
