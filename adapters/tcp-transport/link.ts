/**
 * A TCP or TLS connection between two members: framing, batched writes, limits and pings. It knows nothing about clusters. The handshake
 * and the meaning of the values are up to `tcp-transport.ts`.
 */
import type { Socket } from "node:net";
import { FRAME_BYTES_MAX, FrameError, FrameReader, encodeFrame } from "./frame.ts";

/** Maximum number of bytes queued on one connection. Further messages are dropped, so that a slow peer uses a limited amount of memory. */
export const QUEUE_BYTES_MAX = 64 * 1024 * 1024;
/** Silence in either direction after which a ping is sent, in milliseconds. */
export const PING_AFTER_MS = 2_000;
/** Time between two pings on a busy connection, which only measure the round trip. */
const MEASURE_MS = 10_000;
/** Silence after which the connection is closed, in milliseconds. */
export const SILENT_MS_MAX = 8_000;

export interface LinkEvents {
  /** Called for each value. Throwing a `FrameError` closes the link. */
  value(value: unknown): void;
  /** Called once. `error` is undefined if the other side closed the connection normally. */
  closed(error: Error | undefined): void;
  /** Called when a ping was answered. */
  roundTrip?(ms: number): void;
}

/** Traffic counters of a peer, over all connections. */
export interface PeerTraffic {
  sentBytes: number;
  sentFrames: number;
  receivedBytes: number;
}

export const noTraffic = (): PeerTraffic => ({ sentBytes: 0, sentFrames: 0, receivedBytes: 0 });

/** Values handled by the link itself. */
interface Control {
  readonly ping?: number;
  readonly pong?: number;
}

export class Link {
  readonly socket: Socket;
  #events: LinkEvents;
  readonly #reader: FrameReader;
  #waiting: Buffer[] = [];
  #flushScheduled = false;
  #closed = false;
  #receivedAt = performance.now();
  #pingedAt = performance.now();
  #sentAt = performance.now();
  readonly #watchdog: NodeJS.Timeout;
  #traffic = noTraffic();

  /** @param frameBytesMax maximum frame length until `trust` or `become` is called */
  constructor(socket: Socket, events: LinkEvents, frameBytesMax = FRAME_BYTES_MAX) {
    this.socket = socket;
    this.#events = events;
    this.#reader = new FrameReader(frameBytesMax);
    socket.setNoDelay(true);
    socket.on("data", (chunk: Buffer) => this.#take(chunk));
    socket.on("error", (error) => this.close(error));
    socket.on("close", () => this.close(undefined));
    this.#watchdog = setInterval(() => this.#watch(), PING_AFTER_MS / 2);
    this.#watchdog.unref();
  }

  /** @returns false if the value was dropped because the queue is full or the link is closed */
  send(value: unknown): boolean {
    if (this.#closed || this.socket.writableLength > QUEUE_BYTES_MAX) return false;
    const frame = encodeFrame(value);
    this.#traffic.sentBytes += frame.length;
    this.#traffic.sentFrames++;
    this.#waiting.push(frame);
    if (!this.#flushScheduled) {
      this.#flushScheduled = true;
      setImmediate(() => this.#flush()); // batch all frames of one event-loop iteration into one write
    }
    return true;
  }

  /** Resolves when the peer can receive more. Used by streams, which must not fill the queue. */
  async drained(): Promise<void> {
    this.#flush();
    while (!this.#closed && this.socket.writableNeedDrain) {
      await new Promise<void>((resolve) => {
        const done = () => {
          this.socket.off("drain", done);
          this.socket.off("close", done);
          resolve();
        };
        this.socket.on("drain", done);
        this.socket.on("close", done);
      });
    }
  }

  /** Adds this link's past and future traffic to the totals of its peer, which is known only after the handshake. */
  countIn(totals: PeerTraffic): void {
    const { sentBytes, sentFrames, receivedBytes } = this.#traffic;
    totals.sentBytes += sentBytes;
    totals.sentFrames += sentFrames;
    totals.receivedBytes += receivedBytes;
    this.#traffic = totals;
  }

  /** Milliseconds since something was received. */
  get silentMs(): number {
    return performance.now() - this.#receivedAt;
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  /** Replaces the event handlers after the handshake. Takes effect with the next value, even if it has already been received. */
  setHandlers(events: LinkEvents): void {
    this.#events = events;
    this.trust();
  }

  /** Allows frames of full length, because the other side has identified itself. */
  trust(): void {
    this.#reader.bytesMax = FRAME_BYTES_MAX;
  }

  /**
   * Without an error, queued data is still sent if the other side accepts it. With an error, it is discarded, because a dead peer would
   * keep it in memory.
   */
  close(error: Error | undefined): void {
    if (this.#closed) return;
    if (error === undefined) {
      this.#flush();
      this.socket.setTimeout(SILENT_MS_MAX, () => this.socket.destroy());
      this.socket.destroySoon();
    } else this.socket.destroy();
    this.#closed = true;
    this.#waiting = [];
    clearInterval(this.#watchdog);
    this.#events.closed(error);
  }

  #flush(): void {
    this.#flushScheduled = false;
    if (this.#closed || this.#waiting.length === 0) return;
    const frames = this.#waiting;
    this.#waiting = [];
    this.#sentAt = performance.now();
    this.socket.write(frames.length === 1 ? frames[0]! : Buffer.concat(frames));
  }

  #take(chunk: Buffer): void {
    if (this.#closed) return;
    this.#receivedAt = performance.now();
    this.#traffic.receivedBytes += chunk.length;
    try {
      for (const value of this.#reader.push(chunk)) {
        if (!this.#control(value)) this.#events.value(value);
        if (this.#closed) return;
      }
    } catch (error) {
      // Only a FrameError is the peer's fault. Any other error is a bug in a handler and must not be hidden.
      if (!(error instanceof FrameError)) throw error;
      this.close(error);
    }
  }

  #control(value: unknown): boolean {
    if (typeof value !== "object" || value === null) return false;
    const { ping, pong } = value as Control;
    if (typeof ping === "number") this.send({ pong: ping });
    else if (typeof pong === "number") this.#events.roundTrip?.(performance.now() - pong);
    else return false;
    return true;
  }

  #watch(): void {
    if (this.socket.isPaused()) this.#receivedAt = performance.now(); // this side has stopped reading, so silence is expected
    const silent = this.silentMs;
    // A side that only receives must also ping: on a slow network, the sender's own pings wait behind its data and get no timely response.
    const idleMs = Math.max(silent, performance.now() - this.#sentAt);
    if (silent > SILENT_MS_MAX) this.close(new Error(`no data received for ${Math.round(silent)} ms`));
    else if (idleMs > PING_AFTER_MS || performance.now() - this.#pingedAt > MEASURE_MS) {
      this.#pingedAt = performance.now();
      this.send({ ping: this.#pingedAt });
    }
  }
}
