/**
 * Keeps retries from multiplying an overload. Unlike Envoy's budget, it limits only the retries that do not help: when an instance crashes,
 * all reads that were open there can be repeated at once.
 */

/** Useless retries may be this part of the recent requests, plus a few for a service with little traffic. */
const WASTED_PART_MAX = 0.2;
const WASTED_MIN = 5;
const HALF_LIFE_MS = 5_000;

/** Times are on the monotonic clock. */
export class RetryBudget {
  /** What recent requests have earned, minus what retries have used. */
  #balance = 0;
  #updatedMs = -Infinity;

  /** Records a new request. */
  earn(nowMs: number): void {
    this.#add(WASTED_PART_MAX, nowMs);
  }

  /** Records retries that have not helped, or may not. */
  spend(count: number, nowMs: number): void {
    this.#add(-count, nowMs);
  }

  /** Whether there may be another retry. */
  allows(nowMs: number): boolean {
    this.#add(0, nowMs);
    return this.#balance + WASTED_MIN >= 1;
  }

  #add(amount: number, nowMs: number): void {
    this.#balance = this.#balance * 0.5 ** ((nowMs - this.#updatedMs) / HALF_LIFE_MS) + amount;
    this.#updatedMs = nowMs;
  }
}
