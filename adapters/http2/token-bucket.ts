/** Limits how often something may happen: a number at once, and a number per second. */
export class Allowance {
  readonly #most: number;
  readonly #perMs: number;
  #left: number;
  #lastMs = 0;

  constructor(most: number, perSecond: number) {
    this.#most = most;
    this.#perMs = perSecond / 1_000;
    this.#left = most;
  }

  /** @returns false if it happens too often */
  take(nowMs: number): boolean {
    this.#left = Math.min(this.#most, this.#left + (nowMs - this.#lastMs) * this.#perMs);
    this.#lastMs = nowMs;
    if (this.#left < 1) return false;
    this.#left--;
    return true;
  }
}
