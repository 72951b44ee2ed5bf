/** Requests of a connection that wait until its client has read earlier replies. They may be cancelled before they cost anything. */
import { performance } from "node:perf_hooks";
import type { Http2Connection } from "../http2/http2-connection.ts";

/** Time for starting them in one turn of the event loop. */
const STARTING_MS = 2;

/** A client that reads nothing for so long may be waiting for the requests in the line. */
export const STALL_MS = 10_000;

/** A call or a stream. */
interface Request {
  readonly isOver: boolean;
}

/** Starts them in the order in which they came. */
export class UnreadLine<R extends Request> {
  readonly #http2: Pick<Http2Connection, "unsent" | "isOver" | "isCancelling">;
  readonly #aheadBytesMax: number;
  #waiting: { readonly start: () => void; readonly request: R }[] = [];
  #isStarting = false;
  readonly #onStalled: ((requests: readonly R[]) => void) | undefined;
  #stalled: NodeJS.Timeout | null = null;

  /**
   * @param aheadBytesMax they wait while more than this is unread
   * @param onStalled has to end the waiting requests of a client that reads nothing, since it may wait for them. Default: they go on waiting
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

  /** Starts a request when the client has read enough, but not before the frames that have arrived are handled. Never if it is over then. */
  join(request: R, start: () => void): void {
    if (this.#waiting.push({ start, request }) === 1) this.#stalled?.refresh(); // that of earlier requests may be nearly over
    if (this.#onStalled !== undefined) this.#stalled ??= setTimeout(() => this.#giveUp(), STALL_MS).unref();
    if (this.#isStarting || this.isBehind) return;
    this.#isStarting = true;
    process.nextTick(startSome, this);
  }

  /** See `Asker`. */
  whenReading(request: R): Promise<void> | undefined {
    return this.isBehind ? new Promise((resolve) => this.join(request, resolve)) : undefined;
  }

  /** Call this when less is unread than before. */
  sent(): void {
    this.#stalled?.refresh();
    if (this.#waiting.length === 0 || this.#isStarting) return;
    this.#isStarting = true;
    setImmediate(startSome, this);
  }

  /** Call this when a request has ended, so that such ones do not pile up while the client reads nothing. @param open those that are left */
  ended(open: number): void {
    if (this.#waiting.length > 2 * open) this.#waiting = this.#waiting.filter(({ request }) => !request.isOver);
  }

  #giveUp(): void {
    this.#stalled = null;
    if (this.isBehind) this.#onStalled!(this.#waiting.splice(0).map(({ request }) => request));
  }

  /** Starts requests for a short time. Then the client can cancel further ones. */
  startSome(): void {
    this.#isStarting = false;
    if (this.#http2.isOver) return;
    if (this.#http2.isCancelling) return this.sent();
    const all = this.#waiting;
    this.#waiting = []; // what is started may end, or join again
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

const startSome = (line: { startSome(): void }): void => line.startSome();
