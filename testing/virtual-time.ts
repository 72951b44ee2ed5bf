/** Virtual time, which only the test advances. Tests take no real time, and are deterministic. */
import TinyQueue from "tinyqueue";

interface Timer {
  readonly at: number;
  readonly order: number;
  readonly wake: () => void;
}

interface Ticker extends Timer {
  at: number;
  order: number;
  readonly intervalMs: number;
  readonly idleMs: () => number;
}

const byTime = (a: Timer, b: Timer): number => a.at - b.at || a.order - b.order;

/** No tick is skipped for this long after something has happened, because maintenance that follows a write has no deadline. */
const BUSY_MS = 1_000;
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
  readonly #timers = new TinyQueue<Timer>([], byTime);
  readonly #tickers = new Set<Ticker>();
  #busyUntil = 0;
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

  /**
   * @internal Calls `wake` at an interval. `advance` skips the calls while nothing is due.
   * @param idleMs for how long `wake` has nothing to do, unless something else happens
   * @returns a function that ends the calls
   */
  every(intervalMs: number, wake: () => void, idleMs: () => number): () => void {
    const ticker = { at: Math.ceil(this.#now + intervalMs), order: this.#order++, wake, intervalMs, idleMs };
    this.#tickers.add(ticker);
    return () => void this.#tickers.delete(ticker);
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
  advance(ms: number): Promise<void> {
    return this.advanceWith(ms);
  }

  /** @internal Like `advance`. @param afterStep awaited before time moves on; it may advance time itself, also beyond `ms` */
  async advanceWith(ms: number, afterStep?: () => Promise<void>): Promise<void> {
    const until = this.#now + ms;
    await this.settle();
    this.#busyUntil = this.#now + BUSY_MS;
    while ((this.#next?.at ?? Infinity) <= until) {
      if (this.#now > this.#busyUntil) this.#skipIdleTicks(until);
      await this.#step();
      if (afterStep) await afterStep();
    }
    this.#now = afterStep ? Math.max(this.#now, until) : until;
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
      if (this.#next === undefined || this.#now > stuckAt) throw new Error(`still not done at ${this.#now} ms`);
      await this.#step();
    }
    return work;
  }

  get #next(): Timer | Ticker | undefined {
    let next = this.#timers.peek();
    for (const ticker of this.#tickers) if (next === undefined || byTime(ticker, next) < 0) next = ticker;
    return next;
  }

  /** Moves the tickers to just before the next timer or deadline. They keep their phase, so events occur when they otherwise would. */
  #skipIdleTicks(until: number): void {
    const deadlines = Array.from(this.#tickers, ({ idleMs }) => this.#now + Math.max(0, idleMs()));
    const idleUntil = Math.min(until, this.#timers.peek()?.at ?? Infinity, ...deadlines);
    for (const ticker of this.#tickers) {
      ticker.at += Math.max(0, Math.floor((idleUntil - ticker.at) / ticker.intervalMs) - 1) * ticker.intervalMs;
    }
    this.#busyUntil = idleUntil + BUSY_MS;
  }

  /** Advances to the next timer, and runs the work that it triggers. */
  async #step(): Promise<void> {
    const timer = this.#next!;
    this.#now = Math.max(this.#now, timer.at);
    if ("intervalMs" in timer) {
      timer.at = this.#now + timer.intervalMs;
      timer.wake();
      timer.order = this.#order++;
    } else {
      this.#timers.pop();
      this.#busyUntil = this.#now + BUSY_MS;
      timer.wake();
    }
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
