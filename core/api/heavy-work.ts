/**
 * Reads that cannot be cut into slices, and take tens of milliseconds. Many of them at once would stop a member for seconds, and cost a leader
 * its office. So they take turns, and others are served in between.
 */

/** Enough for a write to become durable. */
const REST_MS = 20;

/** A line of heavy work. */
export class HeavyWork {
  readonly #timer: (ms: number, call: () => void) => () => void;
  /** Resolves when the last work is done, and the rest after it. */
  #free: Promise<void> = Promise.resolve();

  /** @param timer calls a function after some time, once or again and again, and returns one that stops it */
  constructor(timer: (ms: number, call: () => void) => () => void) {
    this.#timer = timer;
  }

  /** Runs work after all earlier work. */
  run<T>(work: () => T): Promise<T> {
    const done = this.#free.then(work);
    this.#free = done.then(this.#rest, this.#rest);
    return done;
  }

  readonly #rest = (): Promise<void> =>
    new Promise((resolve) => {
      const stop = this.#timer(REST_MS, () => {
        stop();
        resolve();
      });
    });
}
