/** Virtual time, which only the test advances. Tests take no real time, and are deterministic. */
import TinyQueue from "tinyqueue";

interface Timer {
  readonly at: number;
  readonly order: number;
  readonly wake: () => void;
}

/** Virtual milliseconds after which awaited work counts as stuck. */
const STUCK_MS = 6 * 3600_000;

/** Defers a task to the next event-loop iteration. Captured here before a test can install fake timers. */
const { setImmediate: defer = (task: () => void): unknown => setTimeout(task, 0) } = globalThis as {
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

  /** Runs all pending work without advancing time. */
  async settle(): Promise<void> {
    do await new Promise<void>((resolve) => defer(resolve));
    while (this.#digests.pending > 0);
  }

  /** Advances time by `ms` milliseconds. */
  async advance(ms: number): Promise<void> {
    const until = this.#now + ms;
    await this.settle();
    while ((this.#timers.peek()?.at ?? Infinity) <= until) await this.#step();
    this.#now = until;
    await this.settle();
  }

  /** Advances time until the work settles. @throws what the work throws, or Error if it can never finish */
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

  /** Advances to the next timer, and runs the work that it triggers. */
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

/** Tracks pending Web Crypto digests and HMACs, which run on other threads. Time must not advance until they finish. */
class CountedDigests {
  pending = 0;
  readonly #subtle = globalThis.crypto.subtle;
  /** Patches installed by an earlier instance. */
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
