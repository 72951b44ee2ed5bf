/**
 * Keeps the requests that an object sends within the platform's limits: six that wait for their headers, and a number of subrequests for
 * each invocation (https://developers.cloudflare.com/workers/platform/limits/). Requests beyond them wait.
 */
import type { Permit } from "../core/recipes/push/outbound-port.ts";
import { ChainDepth } from "./chain-depth.ts";

const CONNECTIONS_MAX = 6;
/** Leaves connections for others while one destination is slow. */
const CONNECTIONS_PER_DESTINATION = 4;
/** The free plan allows 50. The rest is for backups and the keys of issuers. */
const PER_ALARM = 40;

interface Waiter {
  readonly destination: string;
  readonly max: number;
  readonly start: (permits: Permit[]) => void;
}

export class Subrequests {
  readonly chain = new ChainDepth();
  /** The destination of each open connection. */
  readonly #open: string[] = [];
  readonly #waiting = new Set<Waiter>();
  #left = PER_ALARM;

  /** Whether requests wait for the next alarm. */
  get isExhausted(): boolean {
    return (this.#left === 0 || this.chain.isAtLimit) && this.#waiting.size > 0;
  }

  /** Call this when an alarm begins. */
  renew(): void {
    this.#left = PER_ALARM;
    this.chain.restart();
    this.#admit();
  }

  /** Calls `send` when the limits allow it. */
  async run<T>(destination: string, send: () => Promise<T>): Promise<T> {
    const [permit] = await this.reserve(destination, 1);
    try {
      return await this.chain.track(send);
    } finally {
      permit!.release(true);
    }
  }

  /** See `Outbound.reserve`. Waiters are served in their order. */
  reserve(destination: string, max: number): Permit[] | Promise<Permit[]> {
    const permits = this.#take(destination, max);
    return permits.length > 0 ? permits : new Promise((start) => this.#waiting.add({ destination, max, start }));
  }

  #take(destination: string, max: number): Permit[] {
    if (this.chain.isAtLimit) return [];
    const open = this.#open.filter((one) => one === destination).length;
    const length = Math.min(max, this.#left, CONNECTIONS_MAX - this.#open.length, CONNECTIONS_PER_DESTINATION - open);
    return Array.from({ length }, () => {
      this.#open.push(destination);
      this.#left--;
      let isHeld = true;
      const release = (wasUsed: boolean): void => {
        if (isHeld) this.#release(destination, wasUsed);
        isHeld = false;
      };
      return { release };
    });
  }

  #release(destination: string, wasUsed: boolean): void {
    this.#open.splice(this.#open.indexOf(destination), 1);
    if (!wasUsed) this.#left = Math.min(PER_ALARM, this.#left + 1);
    this.#admit();
  }

  #admit(): void {
    for (const waiter of this.#waiting) {
      if (this.#left === 0 || this.#open.length === CONNECTIONS_MAX) return;
      const permits = this.#take(waiter.destination, waiter.max);
      if (permits.length === 0) continue;
      this.#waiting.delete(waiter);
      waiter.start(permits);
    }
  }
}
