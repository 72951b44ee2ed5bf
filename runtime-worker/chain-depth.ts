/**
 * Bounds the chain of invocations that forms when receivers call the store. Cloudflare ends a chain after 16 Workers, and attributes what an
 * object sends to the newest request that it has received (`IoContext_IncomingRequest` in workerd's io-context.h). A receiver's call thus
 * becomes the parent of the next delivery, until an alarm starts a new chain.
 *
 * A request does not tell its depth, so each is assumed to come from the deepest receiver. Depth is counted in rounds from the object back
 * to the object.
 */

/** A round usually has three hops: the app, the store's Worker and the object. The request that began the chain has as many. */
const ROUNDS_MAX = 4;

export class ChainDepth {
  /** The round of each request that has no response yet. */
  readonly #open: number[] = [];
  #current = 0;
  /** Includes requests that have ended during this alarm, because a receiver may call the store after it has responded. */
  #deepest = 0;

  /** Whether further requests must wait for the next alarm. */
  get isAtLimit(): boolean {
    return this.#current >= ROUNDS_MAX;
  }

  /** Call this when an alarm begins. */
  restart(): void {
    this.#current = 0;
    this.#deepest = Math.max(0, ...this.#open);
  }

  /** Call this when the object receives a request. */
  received(): void {
    this.#current = this.#deepest;
  }

  /** Calls `send`, and counts its request. */
  async track<T>(send: () => Promise<T>): Promise<T> {
    const round = this.#current + 1;
    this.#deepest = Math.max(this.#deepest, round);
    this.#open.push(round);
    try {
      return await send();
    } finally {
      this.#open.splice(this.#open.indexOf(round), 1);
    }
  }
}
