/** Limits the request rate of one namespace on one member, with a token bucket that holds one second of requests. */
import { QuorateError } from "../../errors.ts";

export class RequestRate {
  readonly #perSecond: () => number | null;
  readonly #monotonicMs: () => number;
  #tokens = Infinity;
  #countedAtMs = 0;

  /** @param perSecond the current limit; null if there is none */
  constructor(perSecond: () => number | null, monotonicMs: () => number) {
    this.#perSecond = perSecond;
    this.#monotonicMs = monotonicMs;
  }

  /** Counts a request. @returns its refusal if it exceeds the limit. A refused request does not count */
  admit(): QuorateError | undefined {
    const perSecond = this.#perSecond();
    if (perSecond === null) return undefined;
    const now = this.#monotonicMs();
    this.#tokens = Math.min(perSecond, this.#tokens + (Math.max(0, now - this.#countedAtMs) * perSecond) / 1_000);
    this.#countedAtMs = now;
    if (this.#tokens >= 1) return void this.#tokens--;
    const message = `etcdserver: too many requests: this namespace allows ${perSecond} per second`;
    return new QuorateError("resourceExhausted", "tooManyRequests", message, { retryAfterMs: ((1 - this.#tokens) * 1_000) / perSecond });
  }
}
