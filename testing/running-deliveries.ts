/**
 * Waits for the handlers of pushed messages. Virtual time would pass their timeouts long before real I/O ends, so it stands still, except
 * for handlers that wait for it.
 */
import { POLL_MS, REAL_IO_MS, poll } from "./real-time.ts";
import type { VirtualTime } from "./virtual-time.ts";

/** A sleep is skipped in parts, because its delivery may time out first. */
const SKIP_MS_MAX = 60_000;

/** The requests that the store has pushed, until their responses have ended. */
export class RunningDeliveries {
  readonly #time: VirtualTime;
  readonly #requests = new Set<Request>();
  /** When the sleeps that began during these deliveries end, in virtual milliseconds. */
  readonly #sleeps = new Set<{ readonly endsAt: number }>();
  #waitedMs = 0;

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  /** Records a delivery. @returns a function to call at its end */
  add(request: Request): () => void {
    this.#requests.add(request);
    return () => {
      this.#requests.delete(request);
      this.#waitedMs = 0;
      if (this.#requests.size === 0) this.#sleeps.clear();
    };
  }

  /** A sleep of a client. Its timeouts, renewals and heartbeats have their own signals, and no handler waits for them. */
  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    const isAwaited = signal === undefined || [...this.#requests].some((request) => request.signal === signal);
    return isAwaited ? this.awaitedSleep(ms, signal) : this.#time.sleep(ms, signal);
  }

  /** A sleep that a handler may be waiting for. */
  awaitedSleep(ms: number, signal?: AbortSignal): Promise<void> {
    const sleeping = this.#time.sleep(ms, signal);
    if (this.#requests.size > 0) {
      const sleep = { endsAt: Math.ceil(this.#time.now + ms) };
      const end = (): void => void this.#sleeps.delete(sleep);
      this.#sleeps.add(sleep);
      sleeping.then(end, end);
    }
    return sleeping;
  }

  /** Waits until no delivery is running. */
  async finish(): Promise<void> {
    while (this.#requests.size > 0) {
      const endsAt = Math.min(...Array.from(this.#sleeps, (sleep) => sleep.endsAt));
      if (endsAt === Infinity) {
        this.#waitedMs += POLL_MS;
        await poll();
        // A handler may be waiting for a lock to expire, and one that never ends has to reach its timeout.
        await this.#time.advance(this.#waitedMs > REAL_IO_MS ? POLL_MS : 0);
      } else await this.#time.advance(Math.min(Math.max(0, endsAt - this.#time.now), SKIP_MS_MAX));
    }
  }

  /** Waits until no delivery is running, for at most `realMs`, without advancing virtual time. */
  async finishWithin(realMs: number): Promise<void> {
    for (let waitedMs = 0; this.#requests.size > 0 && waitedMs < realMs; waitedMs += POLL_MS) await poll();
  }
}
