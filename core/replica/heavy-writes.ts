/**
 * Limits the commands in flight that scan many keys. Committed entries are applied without yielding, and a write waits for all entries
 * before it. So heavy commands are proposed in batches of bounded cost, and light writes get in between.
 */
import { errTooManyRequests } from "../errors.ts";
import type { QueueMeter } from "../flow/queue-meter.ts";
import { Semaphore } from "../flow/semaphore.ts";
import type { Clock } from "./clock-port.ts";

/** A command that scans at most this many keys never waits. */
export const LIGHT_KEYS = 256;
/** Keys scanned per batch, which takes about ten milliseconds. */
export const HEAVY_BATCH_KEYS = 100_000;
/** Commands up to this cost have their own semaphore, so that revoking a small lease does not queue behind large deletions. */
const MEDIUM_KEYS = HEAVY_BATCH_KEYS / 4;
/** Queue timeout of a command that fills a batch. It is shorter than the timeout for forwarding. */
export const HEAVY_WAIT_MS_MAX = 5_000;

export interface HeavyWritesOptions {
  readonly clock: Pick<Clock, "monotonicMs">;
  /** Yields to the event loop. */
  readonly pause: () => Promise<void>;
  /** Resolves when the commands that are now in flight have completed. */
  readonly whenOthersDone: () => Promise<void>;
  readonly meter?: QueueMeter | undefined;
}

export class HeavyWrites {
  readonly #options: HeavyWritesOptions;
  readonly #medium: Semaphore;
  readonly #large: Semaphore;
  /** Permits of completed commands that are not released yet. */
  readonly #completed = new Map<Semaphore, number>();

  constructor(options: HeavyWritesOptions) {
    this.#options = options;
    this.#medium = new Semaphore(HEAVY_BATCH_KEYS, options.meter);
    this.#large = new Semaphore(HEAVY_BATCH_KEYS, options.meter);
  }

  /**
   * @param cost how many keys the command scans @param propose resolves when the command has completed
   * @throws QuorateError tooManyRequests if it was queued for so long that its client has probably timed out
   */
  async run<T>(cost: number, propose: () => Promise<T>): Promise<T> {
    const { clock } = this.#options;
    const keys = Math.min(Math.ceil(cost), HEAVY_BATCH_KEYS); // integers keep the sums exact
    const semaphore = keys <= MEDIUM_KEYS ? this.#medium : this.#large;
    if (!semaphore.tryAcquire(keys)) {
      const deadline = clock.monotonicMs() + HEAVY_WAIT_MS_MAX;
      await semaphore.acquire({ weight: keys });
      if (keys >= HEAVY_BATCH_KEYS && clock.monotonicMs() > deadline) {
        semaphore.release(keys);
        throw errTooManyRequests();
      }
    }
    try {
      return await propose();
    } finally {
      void this.#release(semaphore, keys);
    }
  }

  /** Releases the permits of a batch together, after the writes that arrived meanwhile. Those would otherwise wait for the next batch too. */
  async #release(semaphore: Semaphore, keys: number): Promise<void> {
    const { pause, whenOthersDone } = this.#options;
    const completed = keys + (this.#completed.get(semaphore) ?? 0);
    if (semaphore.queued > 0) {
      this.#completed.set(semaphore, completed);
      if (completed < semaphore.used) return;
      await pause();
      await pause(); // the first one may resolve before the host has polled its sockets
      await whenOthersDone();
    }
    this.#completed.delete(semaphore);
    semaphore.release(completed);
  }
}
