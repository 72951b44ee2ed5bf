/** The rule of a rate limit, as users write it. */
import { type Rate, checkRate } from "../../store/counters/gcra.ts";
import { type Duration, milliseconds } from "../durations.ts";

// For a limiter that applies a rule by itself while the store is unavailable.
export { type Arrival, take } from "../../store/counters/gcra.ts";

/** A rate limit: `limit` in each `per`, and up to `burst` at once. */
export interface Rule {
  /** Number allowed in each period, from 1 to 1,000,000,000. */
  limit: number;
  /** Length of the period, from 1 ms to 30 days. */
  per: Duration;
  /** Number allowed at once, from 1 to 1,000,000,000. Default: `limit`. */
  burst?: number | undefined;
}

/** @throws QuorateError `badField` */
export function rateOf({ limit, per, burst = limit }: Rule): Rate {
  return checkRate({ limit, perMs: milliseconds(per, "per"), burst }, per);
}
