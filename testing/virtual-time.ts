/** Time that moves only when the test says so, for code that waits. Tests take no real time, and each run is the same. */
import TinyQueue from "tinyqueue";

interface Timer {
  readonly at: number;
  readonly order: number;
  readonly wake: () => void;
}

/** Virtual milliseconds after which awaited work counts as stuck. */
const STUCK_MS = 6 * 3600_000;

/**
 * Runs a task after everything that can happen now, or after a moment if the host has no `setImmediate`. Saved here before a test can
 * replace it.
 */
const { setImmediate: nextTurn = (task: () => void): unknown => setTimeout(task, 0) } = globalThis as {
  readonly setImmediate?: (task: () => void) => unknown;
};

/** A clock and timers under the control of the test. */
export class VirtualTime {
  #now = 0;
  #order = 0;
  readonly #timers = new TinyQueue<Timer>([], (a, b) => a.at - b.at || a.order - b.order);
  readonly #digests = new CountedDigests();

  /** Virtual milliseconds since the start. */
  get now(): number {
    return this.#now;
  }

  /** Calls `wake` once, after `ms` milliseconds, rounded up. @returns a function that cancels the call */
  after(ms: number, wake: () => void): () => void {
    let wanted = true;
    this.#timers.push({ at: Math.ceil(this.#now + Math.max(0, ms) - 1e-6), order: this.#order++, wake: () => wanted && wake() });
    return () => (wanted = false);
  }

  /** Resolves after `ms` virtual milliseconds. Rejects with the signal's reason if the signal fires. */
  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason as Error);
      const onAbort = () => {
        cancel();
        reject(signal!.reason as Error);
      };
      const cancel = this.after(ms, () => {
        signal?.removeEventListener("abort", onAbort);
        resolve();
      });
      signal?.addEventListener("abort", onAbort);
    });
  }

  /** Lets everything happen that does not need time to pass. */
  async settle(): Promise<void> {
    do await new Promise<void>((resolve) => nextTurn(resolve));
    while (this.#digests.pending > 0);
  }

  /** Moves time by `ms` milliseconds. */
  async advance(ms: number): Promise<void> {
    const until = this.#now + ms;
    await this.settle();
    while ((this.#timers.peek()?.at ?? Infinity) <= until) await this.#step();
    this.#now = until;
    await this.settle();
  }

  /** Moves time until the work is done. @throws what the work throws, or Error if it can never finish */
  async run<T>(work: Promise<T>): Promise<T> {
    let done = false;
    const mark = () => void (done = true);
    work.then(mark, mark);
    const stuckAt = this.#now + STUCK_MS;
    await this.settle();
    while (!done) {
      if (this.#timers.length === 0 || this.#now > stuckAt) throw new Error(`still not done at ${this.#now} ms`);
      await this.#step();
    }
    return work;
  }

  /** Moves time to the next timer, and lets everything happen that follows from it. */
  async #step(): Promise<void> {
    const timer = this.#timers.pop()!;
    this.#now = Math.max(this.#now, timer.at);
    timer.wake();
    await this.settle();
  }

  close(): void {
    this.#digests.close();
  }
}

/** The Web Crypto API calculates digests, also the keyed ones of tokens, on other threads. Time must not pass until they are done. */
class CountedDigests {
  pending = 0;
  readonly #subtle = globalThis.crypto.subtle;
  /** The replacements by another instance that started earlier. */
  readonly #before = new Map<string, PropertyDescriptor | undefined>();

  constructor() {
    for (const name of ["digest", "importKey", "sign", "verify"] as const) {
      this.#before.set(name, Object.getOwnPropertyDescriptor(this.#subtle, name));
      const method = this.#subtle[name].bind(this.#subtle) as (...given: unknown[]) => Promise<unknown>;
      const counted = (...given: unknown[]): Promise<unknown> => {
        this.pending++;
        return method(...given).finally(() => this.pending--);
      };
      Object.defineProperty(this.#subtle, name, { value: counted, configurable: true });
    }
  }

  close(): void {
    for (const [name, before] of this.#before) {
      if (before === undefined) Reflect.deleteProperty(this.#subtle, name);
      else Object.defineProperty(this.#subtle, name, before);
    }
  }
}
