/** Limits each wait on a connection with one timer. A timer and a signal for each wait would cost a fifth of a watch's CPU time. */
import type { Host } from "../../core/recipes/client-port.ts";

type Clock = Pick<Host, "monotonicMs" | "sleep">;

/** A wait for data. */
export interface Wait {
  readonly beganMs: number;
  readonly timeoutMs: number;
}

/** The time between two waits, in which the reader is busy, does not count. */
export class SilenceTimer {
  readonly #host: Clock;
  readonly #signal: AbortSignal;
  readonly #onTimeout: (wait: Wait) => void;
  #current: Wait | undefined;
  /** When the timer fires next. */
  #wakeMs = Infinity;

  /** @param signal fires when the connection ends */
  constructor(host: Clock, signal: AbortSignal, onTimeout: (wait: Wait) => void) {
    this.#host = host;
    this.#signal = signal;
    this.#onTimeout = onTimeout;
  }

  /** Waits for the work, also after the timeout. Calls must not overlap. */
  async limit<T>(work: Promise<T>, timeoutMs: number): Promise<T> {
    this.#current = { beganMs: this.#host.monotonicMs(), timeoutMs };
    if (endOf(this.#current) < this.#wakeMs) this.#sleep(endOf(this.#current), timeoutMs);
    try {
      return await work;
    } finally {
      this.#current = undefined;
    }
  }

  #sleep(wakeMs: number, delayMs: number): void {
    this.#wakeMs = wakeMs;
    this.#host.sleep(delayMs, this.#signal).then(
      () => this.#wake(wakeMs),
      () => {}, // the connection has ended
    );
  }

  #wake(wakeMs: number): void {
    const isReplaced = wakeMs !== this.#wakeMs;
    if (isReplaced) return;
    this.#wakeMs = Infinity;
    const wait = this.#current;
    if (wait === undefined) return;
    if (endOf(wait) <= wakeMs) this.#onTimeout(wait);
    else this.#sleep(endOf(wait), Math.max(0, endOf(wait) - this.#host.monotonicMs()));
  }
}

const endOf = ({ beganMs, timeoutMs }: Wait): number => beganMs + timeoutMs;
