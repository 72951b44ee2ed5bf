/** Backpressure: queues a connection's requests until its client has read earlier responses. Cancelling a queued request costs nothing. */
import { performance } from "node:perf_hooks";
import type { Http2Connection } from "../http2/http2-connection.ts";

/** Time slice for starting requests. */
const STARTING_MS = 2;

/** A client that reads nothing for this long may be deadlocked, waiting for the queued requests. */
export const STALL_MS = 10_000;

/** A call or a stream. */
interface Request {
  readonly isOver: boolean;
}

/** Starts requests in order of arrival. */
export class BackpressureQueue<R extends Request> {
  readonly #http2: Pick<Http2Connection, "unsent" | "isOver" | "isCancelling">;
  readonly #aheadBytesMax: number;
  #waiting: { readonly start: () => void; readonly request: R }[] = [];
  #isStarting = false;
  readonly #onStalled: ((requests: readonly R[]) => void) | undefined;
  #stalled: NodeJS.Timeout | null = null;

  /**
   * @param aheadBytesMax requests wait while more than this is unread
   * @param onStalled must end the queued requests of a stalled client. Default: they stay queued
   */
  constructor(
    http2: Pick<Http2Connection, "unsent" | "isOver" | "isCancelling">,
    aheadBytesMax: number,
    onStalled?: (requests: readonly R[]) => void,
  ) {
    this.#onStalled = onStalled;
    this.#http2 = http2;
    this.#aheadBytesMax = aheadBytesMax;
  }

  get isBehind(): boolean {
    return this.#http2.unsent > this.#aheadBytesMax;
  }

  /** Starts a request once the client has read enough and the received frames are handled, unless it is closed by then. */
  enqueue(request: R, start: () => void): void {
    if (this.#waiting.push({ start, request }) === 1) this.#stalled?.refresh(); // an earlier timeout may be about to expire
    if (this.#onStalled !== undefined) this.#stalled ??= setTimeout(() => this.#onTimeout(), STALL_MS).unref();
    if (this.#isStarting || this.isBehind) return;
    this.#isStarting = true;
    process.nextTick(startSome, this);
  }

  /** See `Requester`. */
  whenReading(request: R): Promise<void> | undefined {
    return this.isBehind ? new Promise((resolve) => this.enqueue(request, resolve)) : undefined;
  }

  /** Call this when the number of unread bytes has decreased. */
  sent(): void {
    this.#stalled?.refresh();
    if (this.#waiting.length === 0 || this.#isStarting) return;
    this.#isStarting = true;
    setImmediate(startSome, this);
  }

  /** Call this when a request has closed, so that closed ones do not accumulate. @param open number of open requests */
  ended(open: number): void {
    if (this.#waiting.length > 2 * open) this.#waiting = this.#waiting.filter(({ request }) => !request.isOver);
  }

  #onTimeout(): void {
    this.#stalled = null;
    if (this.isBehind) this.#onStalled!(this.#waiting.splice(0).map(({ request }) => request));
  }

  /** Starts requests for one time slice, then yields so that cancellations are read. */
  startSome(): void {
    this.#isStarting = false;
    if (this.#http2.isOver) return;
    if (this.#http2.isCancelling) return this.sent();
    const all = this.#waiting;
    this.#waiting = []; // a started request may close, or be queued again
    const until = performance.now() + STARTING_MS;
    let at = 0;
    while (at < all.length && !this.isBehind && performance.now() < until) {
      const { start, request } = all[at++]!;
      if (!request.isOver) start();
    }
    this.#waiting = all.slice(at).concat(this.#waiting);
    if (!this.isBehind) this.sent();
  }
}

const startSome = (queue: { startSome(): void }): void => queue.startSome();
