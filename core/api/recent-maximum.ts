/** The maximum over the last minute, so that every scraper that polls once a minute sees it. */

const PERIOD_MS = 10_000;
const PERIODS = 6;

export class RecentMaximum {
  readonly #nowMs: () => number;
  /** The maximum of each period, the current one last. */
  #largest: readonly number[] = [0];
  #periodFrom: number;

  /** @param nowMs a monotonic clock */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
    this.#periodFrom = nowMs();
  }

  observe(value: number): void {
    if (value > this.#now().at(-1)!) this.#largest = [...this.#largest.slice(0, -1), value];
  }

  /** 0 if there was none. */
  get value(): number {
    return Math.max(...this.#now());
  }

  /** Begins new periods if the last one is over. */
  #now(): readonly number[] {
    const over = Math.floor((this.#nowMs() - this.#periodFrom) / PERIOD_MS);
    if (over > 0) {
      this.#periodFrom += over * PERIOD_MS;
      this.#largest = [...this.#largest, ...Array.from({ length: Math.min(over, PERIODS) }, () => 0)].slice(-PERIODS);
    }
    return this.#largest;
  }
}
