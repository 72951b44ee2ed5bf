/** Requests of a connection that wait until its client has read earlier replies. They may be cancelled before they cost anything. */
import { performance } from "node:perf_hooks";
import type { Http2Connection } from "../http2/http2-connection.ts";

/** Time for starting them in one turn of the event loop. */
const STARTING_MS = 2;

/** A call or a stream. */
interface Request {
  readonly isOver: boolean;
}

/** Starts them in the order in which they came. */
export class UnreadLine {
  readonly #http2: Pick<Http2Connection, "unsent" | "isOver" | "isCancelling">;
  readonly #aheadBytesMax: number;
  #waiting: { readonly start: () => void; readonly request: Request }[] = [];
  #isStarting = false;

  /** @param aheadBytesMax they wait while more than this is unread */
  constructor(http2: Http2Connection, aheadBytesMax: number) {
    this.#http2 = http2;
    this.#aheadBytesMax = aheadBytesMax;
  }

  get isBehind(): boolean {
    return this.#http2.unsent > this.#aheadBytesMax;
  }

  /** Starts a request when the client has read enough, but not before the frames that have arrived are handled. Never if it is over then. */
  join(request: Request, start: () => void): void {
    this.#waiting.push({ start, request });
    if (this.#isStarting || this.isBehind) return;
    this.#isStarting = true;
    process.nextTick(startSome, this);
  }

  /** See `Asker`. */
  whenReading(request: Request): Promise<void> | undefined {
    return this.isBehind ? new Promise((resolve) => this.join(request, resolve)) : undefined;
  }

  /** Call this when less is unread than before. */
  sent(): void {
    if (this.#waiting.length === 0 || this.#isStarting) return;
    this.#isStarting = true;
    setImmediate(startSome, this);
  }

  /** Starts requests for a short time. Then the client can cancel further ones. */
  startSome(): void {
    this.#isStarting = false;
    if (this.#http2.isOver) return;
    if (this.#http2.isCancelling) return this.sent();
    const all = this.#waiting;
    const until = performance.now() + STARTING_MS;
    let at = 0;
    while (at < all.length && !this.isBehind && performance.now() < until) {
      const { start, request } = all[at++]!;
      if (!request.isOver) start();
    }
    this.#waiting = all.slice(at);
    if (!this.isBehind) this.sent();
  }
}

const startSome = (line: UnreadLine): void => line.startSome();
