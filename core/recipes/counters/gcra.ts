/**
 * Calculates rate limits with the generic cell rate algorithm (ITU-T I.371, annex A). Each subject has one number, its theoretical arrival
 * time: the time at which everything it has taken would be used up at an even rate. Taking more moves it forward. It may be ahead of the
 * clock by as much time as the burst needs to refill.
 *
 * A limit of 7 per second does not divide evenly into milliseconds. The remaining fraction is therefore kept too, in units of 1/limit, and
 * nothing is ever rounded.
 */
import { errBadField } from "../../errors.ts";
import { type Duration, milliseconds } from "../durations.ts";

/** A rate limit: `limit` in each `per`, and up to `burst` at once. */
export interface Rule {
  /** Number allowed in each period, at least 1. */
  limit: number;
  /** Length of the period, from 1 ms to 30 days. */
  per: Duration;
  /** Number allowed at once, at least 1. Default: `limit`. */
  burst?: number | undefined;
}

/** A rule whose fields have been checked. */
export interface Rate {
  /** Number allowed in each period. */
  limit: number;
  /** Length of the period, in milliseconds. */
  perMs: number;
  /** Number allowed at once. */
  burst: number;
}

/** A point in time: `tat` milliseconds since 1970, plus `part / limit` milliseconds. */
export interface Arrival {
  readonly tat: number;
  readonly part: number;
}

/** Whether a request is allowed, and what is left of the rate limit. */
export interface RateResult {
  /** Whether the request is allowed. If not, no token was taken. */
  ok: boolean;
  /** Tokens taken. */
  taken: number;
  /** Tokens still available. */
  remaining: number;
  /** If rejected: time until the same request is allowed, unless other calls take tokens first; otherwise 0. */
  retryAfterMs: number;
  /** Time until the whole burst is available again. */
  resetMs: number;
}

export interface Decision extends RateResult {
  /** State to store; null if nothing changes. */
  readonly next: Arrival | null;
}

const COUNT_MAX = 1_000_000_000;
const PER_MS_MAX = 30 * 86_400_000;

/** @throws QuorateError `badField` */
export function rateOf({ limit, per, burst = limit }: Rule): Rate {
  const perMs = milliseconds(per, "per");
  for (const [field, value] of Object.entries({ limit, burst })) {
    if (!Number.isSafeInteger(value) || value < 1 || value > COUNT_MAX) {
      throw errBadField(field, `${field} must be a whole number from 1 to ${COUNT_MAX}; it is ${value}`);
    }
  }
  if (perMs < 1 || perMs > PER_MS_MAX) throw errBadField("per", `per must be from 1ms to 30d; it is ${JSON.stringify(per)}`);
  // Calculations in units of 1/limit of a millisecond must stay exact.
  if (!Number.isSafeInteger(2 * burst * perMs)) throw errBadField("burst", "burst multiplied by per is too large");
  return { limit, perMs, burst };
}

/** Time that the burst needs to refill, in milliseconds. The state of a subject need not be kept any longer. */
export function refillMs({ limit, perMs, burst }: Rate): number {
  return Math.ceil((burst * perMs) / limit);
}

/**
 * Converts an arrival time to another rule. The number that was in use at `atMs` stays in use, up to the new burst, and refills at the new rate
 * from then on. The result does not depend on the current time, so it need not be stored.
 */
export function rescale({ tat, part }: Arrival, atMs: number, from: Pick<Rate, "limit" | "perMs">, to: Rate): Arrival {
  const before = Math.max(0, (tat - atMs) * from.limit + part);
  const ahead = Math.min(from.perMs === to.perMs ? before : Math.ceil((before / from.perMs) * to.perMs), to.burst * to.perMs);
  return { tat: atMs + Math.floor(ahead / to.limit), part: ahead % to.limit };
}

/**
 * Takes at least `n`, and up to `upTo` if that many are available.
 * @param last undefined: nothing is known about the subject
 * @throws QuorateError `badField` if `n` is more than the burst, and so is never allowed
 */
export function take({ limit, perMs, burst }: Rate, last: Arrival | undefined, nowMs: number, n: number, upTo = n): Decision {
  if (!Number.isSafeInteger(n) || n < 1 || n > burst) {
    throw errBadField("n", `n must be a whole number from 1 to the burst, ${burst}; it is ${n}`);
  }
  const now = Math.floor(nowMs);
  // In units of 1/limit of a millisecond. Each one taken costs `perMs` of them.
  const most = burst * perMs;
  // It can be further ahead only because of a different rule or clock.
  const ahead = last === undefined || last.tat < now ? 0 : Math.min((last.tat - now) * limit + Math.min(last.part, limit - 1), most);
  const free = Math.floor((most - ahead) / perMs);
  if (n > free) {
    const retryAfterMs = Math.ceil((ahead + n * perMs - most) / limit);
    return { ok: false, taken: 0, remaining: free, retryAfterMs, resetMs: Math.ceil(ahead / limit), next: null };
  }
  const taken = Math.max(n, Math.min(upTo, free));
  const after = ahead + taken * perMs;
  const next = { tat: now + Math.floor(after / limit), part: after % limit };
  return { ok: true, taken, remaining: free - taken, retryAfterMs: 0, resetMs: Math.ceil(after / limit), next };
}
