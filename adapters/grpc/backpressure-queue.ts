/** Backpressure: queues a connection's requests until its client has read earlier responses. Cancelling a queued request costs nothing. */
import { performance } from "node:perf_hooks";
import type { Http2Connection } from "../http2/http2-connection.ts";

/** Time slice for starting requests. */
const SLICE_MS = 2;

/** A client that reads nothing for this long may be deadlocked, waiting for the queued requests. */
export const STALL_MS = 10_000;

type Connection = Pick<Http2Connection, "unsent" | "isOver" | "isCancelling">;

/** A call or a stream. */
interface Request {
  readonly isOver: boolean;
}

/** Starts requests in order of arrival. */
export class BackpressureQueue<R extends Request> {
  readonly #http2: Connection;
  readonly #aheadBytesMax: number;
  #waiting: { readonly start: () => void; readonly request: R }[] = [];
  #isStartScheduled = false;
  readonly #onStalled: ((requests: readonly R[]) => void) | undefined;
  #stallTimer: NodeJS.Timeout | null = null;

  /**
   * @param aheadBytesMax requests wait while more than this is unread
   * @param onStalled must end the queued requests of a stalled client. Default: they stay queued
   */
  constructor(http2: Connection, aheadBytesMax: number, onStalled?: (requests: readonly R[]) => void) {
    this.#onStalled = onStalled;
    this.#http2 = http2;
    this.#aheadBytesMax = aheadBytesMax;
  }

  /** Whether the client has too much left to read. */
  get isBehind(): boolean {
    return this.#http2.unsent > this.#aheadBytesMax;
  }

  /** Starts a request once the client has read enough and the received frames are handled, unless it is closed by then. */
  enqueue(request: R, start: () => void): void {
    const wasEmpty = this.#waiting.length === 0;
    this.#waiting.push({ start, request });
    if (wasEmpty) this.#stallTimer?.refresh(); // an earlier timeout may be about to expire
    if (this.#onStalled !== undefined) this.#stallTimer ??= setTimeout(() => this.#onTimeout(), STALL_MS).unref();
    if (this.#isStartScheduled || this.isBehind) return;
    this.#isStartScheduled = true;
    process.nextTick(startSome, this);
  }

  /** See `Requester`. */
  whenReading(request: R): Promise<void> | undefined {
    return this.isBehind ? new Promise((resolve) => this.enqueue(request, resolve)) : undefined;
  }

  /** Call this when the number of unread bytes has decreased. */
  sent(): void {
    this.#stallTimer?.refresh();
    this.#scheduleStart();
  }

  /** Call this when a request has closed, so that closed ones do not accumulate. @param open number of open requests */
  ended(open: number): void {
    if (this.#waiting.length > 2 * open) this.#waiting = this.#waiting.filter(({ request }) => !request.isOver);
  }

  #onTimeout(): void {
    this.#stallTimer = null;
    if (this.isBehind) this.#onStalled!(this.#waiting.splice(0).map(({ request }) => request));
  }

  #scheduleStart(): void {
    if (this.#waiting.length === 0 || this.#isStartScheduled) return;
    this.#isStartScheduled = true;
    setImmediate(startSome, this);
  }

  /** Starts requests for one time slice, then yields so that cancellations are read. */
  startSome(): void {
    this.#isStartScheduled = false;
    if (this.#http2.isOver) return;
    // A cancellation that is next to be read may concern a queued request.
    if (!this.#http2.isCancelling) {
      this.#startForOneSlice();
      if (this.isBehind) return; // until `sent` is called
    }
    this.#stallTimer?.refresh(); // the queue waits for the event loop, not for the client
    this.#scheduleStart();
  }

  #startForOneSlice(): void {
    const all = this.#waiting;
    this.#waiting = []; // a started request may close, or be queued again
    const endMs = performance.now() + SLICE_MS;
    let at = 0;
    while (at < all.length && !this.isBehind && performance.now() < endMs) {
      const { start, request } = all[at++]!;
      if (!request.isOver) start();
    }
    this.#waiting = all.slice(at).concat(this.#waiting);
  }
}

/** Saves a closure for each scheduled start. */
const startSome = (queue: { startSome(): void }): void => queue.startSome();
