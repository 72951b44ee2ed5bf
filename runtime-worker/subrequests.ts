/**
 * Keeps the requests that an object sends within the platform's limits: six connections at once, and a number of subrequests for each
 * invocation (https://developers.cloudflare.com/workers/platform/limits/). Requests beyond them wait.
 */

const CONNECTIONS_MAX = 6;
/** Leaves connections for others while one destination is slow. */
export const CONNECTIONS_PER_DESTINATION = 4;
/** The free plan allows 50. The rest is for backups and the keys of issuers. */
const PER_ALARM = 40;

interface Waiter {
  readonly destination: string;
  readonly start: () => void;
}

export class Subrequests {
  /** The destination of each open connection. */
  readonly #open: string[] = [];
  readonly #waiting = new Set<Waiter>();
  #left = PER_ALARM;

  /** Whether requests wait for the next alarm. */
  get isExhausted(): boolean {
    return this.#left === 0 && this.#waiting.size > 0;
  }

  /** Call this when an alarm begins. */
  renew(): void {
    this.#left = PER_ALARM;
    this.#admit();
  }

  /** Calls `send` when the limits allow it. Rejects if `signal` is aborted before. */
  async run<T>(destination: string, send: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    signal?.throwIfAborted();
    await new Promise<void>((start, reject) => {
      const waiter = { destination, start };
      signal?.addEventListener("abort", () => this.#waiting.delete(waiter) && reject(signal.reason as Error));
      this.#waiting.add(waiter);
      this.#admit();
    });
    try {
      return await send();
    } finally {
      this.#open.splice(this.#open.indexOf(destination), 1);
      this.#admit();
    }
  }

  #admit(): void {
    for (const waiter of this.#waiting) {
      if (this.#left === 0 || this.#open.length === CONNECTIONS_MAX) return;
      if (this.#open.filter((one) => one === waiter.destination).length === CONNECTIONS_PER_DESTINATION) continue;
      this.#waiting.delete(waiter);
      this.#open.push(waiter.destination);
      this.#left--;
      waiter.start();
    }
  }
}
