/**
 * Learns at how many open requests an instance sheds load, so that in an overload each request goes where there is room. Always choosing
 * the fewest open requests would do that too, but would override the weights whenever instances differ in speed.
 */
import { type Rate, isClearlyHigher, partOf } from "./chance.ts";

const SAMPLES_MAX = 64;
/** How long a response is evidence. Also how long a request counts as open, because on Workers its end may never be reported. */
const MEMORY_MS = 15_000;

/** A request, and the number of others that were open when it was sent. Times are on the monotonic clock. */
interface Sample {
  readonly others: number;
  readonly sentMs: number;
  isRefused?: boolean;
}

const refusalRate = (samples: readonly Sample[]): Rate => ({
  count: samples.filter(({ isRefused }) => isRefused).length,
  total: samples.length,
});

/** The requests that wait for their headers at one instance. */
export class Concurrency {
  /** Oldest first. */
  readonly #open = new Set<Sample>();
  readonly #answered: Sample[] = [];

  /** Whether it answers 503 to most requests at its present load, and clearly less often below that. */
  isFull(nowMs: number): boolean {
    if (this.#open.size === 0 || !this.#answered.some(({ isRefused }) => isRefused)) return false;
    const recent = this.#answered.filter(({ sentMs }) => nowMs - sentMs < MEMORY_MS);
    const open = this.#count(nowMs);
    const above = refusalRate(recent.filter(({ others }) => others >= open));
    return partOf(above) > 0.5 && isClearlyHigher(above, refusalRate(recent.filter(({ others }) => others < open)));
  }

  /** Records a request. @returns the function that records its end, with the status if there was a response */
  begin(sentMs: number): (status: number | undefined) => void {
    const request: Sample = { others: this.#count(sentMs), sentMs };
    this.#open.add(request);
    return (status) => {
      this.#open.delete(request);
      request.isRefused = status === 503;
      if (status !== undefined && this.#answered.push(request) > SAMPLES_MAX) this.#answered.shift();
    };
  }

  #count(nowMs: number): number {
    for (const request of this.#open) {
      if (nowMs - request.sentMs < MEMORY_MS) break;
      this.#open.delete(request);
    }
    return this.#open.size;
  }
}
