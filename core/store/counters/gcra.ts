/**
 * Calculates rate limits with the generic cell rate algorithm (ITU-T I.371, annex A). What a subject has taken is one number, its
 * theoretical arrival time: the time at which all of it would be used up at an even rate. Taking more moves it forward. It may be ahead of
 * the clock by as much time as the burst needs to refill.
 *
 * A limit of 7 per second does not divide evenly into milliseconds. The calculation is therefore in units of 1/limit of a millisecond, of
 * which a token costs `perMs`. These exceed 2^53 for a large limit with a long period, so they are bigints.
 *
 * Since state-machine version 9, this is replicated behaviour: changing a result requires a new version.
 */
import { errBadField } from "../../errors.ts";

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
/** Keeps arrival times below 2^53. */
const REFILL_MS_MAX = 2 ** 52;

const min = (a: bigint, b: bigint): bigint => (a < b ? a : b);
const divideUp = (a: bigint, b: bigint): bigint => (a + b - 1n) / b;

/** @param per the period as the user has written it @throws QuorateError `badField` */
export function checkRate(rate: Rate, per: unknown): Rate {
  for (const field of ["limit", "burst"] as const) {
    const value = rate[field];
    if (!Number.isSafeInteger(value) || value < 1 || value > COUNT_MAX) {
      throw errBadField(field, `${field} must be a whole number from 1 to ${COUNT_MAX}; it is ${value}`);
    }
  }
  if (rate.perMs < 1 || rate.perMs > PER_MS_MAX) throw errBadField("per", `per must be from 1ms to 30d; it is ${JSON.stringify(per)}`);
  if (rate.burst > rate.limit && refillMs(rate) > REFILL_MS_MAX)
    throw errBadField("burst", "burst is too large: it would take over 100,000 years to refill");
  return rate;
}

/** Time that the burst needs to refill, in milliseconds. */
export function refillMs({ limit, perMs, burst }: Rate): number {
  return Number(divideUp(BigInt(burst) * BigInt(perMs), BigInt(limit)));
}

function arrivalAt(atMs: number, ahead: bigint, limit: bigint): Arrival {
  return { tat: atMs + Number(ahead / limit), part: Number(ahead % limit) };
}

/**
 * Converts an arrival time to another rule. The number that was in use at `atMs` stays in use, up to the new burst, and refills at the new
 * rate from then on. The result does not depend on the current time, so it need not be stored.
 */
export function rescale({ tat, part }: Arrival, atMs: number, from: Pick<Rate, "limit" | "perMs">, to: Rate): Arrival {
  const before = BigInt(tat - atMs) * BigInt(from.limit) + BigInt(part);
  const perMs = BigInt(to.perMs);
  const ahead = before <= 0n ? 0n : min(divideUp(before * perMs, BigInt(from.perMs)), BigInt(to.burst) * perMs);
  return arrivalAt(atMs, ahead, BigInt(to.limit));
}

/**
 * Takes at least `n`, and up to `upTo` if that many are available.
 * @param last undefined: nothing is known about the subject
 * @throws QuorateError `badField` if `n` is more than the burst, and so is never allowed
 */
export function take(rate: Rate, last: Arrival | undefined, nowMs: number, n: number, upTo = n): Decision {
  if (!Number.isSafeInteger(n) || n < 1 || n > rate.burst) {
    throw errBadField("n", `n must be a whole number from 1 to the burst, ${rate.burst}; it is ${n}`);
  }
  const now = Math.floor(nowMs);
  const [limit, cost] = [BigInt(rate.limit), BigInt(rate.perMs)];
  const most = BigInt(rate.burst) * cost;
  // It can be further ahead only because of a different rule or clock.
  const ahead = last === undefined || last.tat < now ? 0n : min(BigInt(last.tat - now) * limit + BigInt(last.part), most);
  const free = Number((most - ahead) / cost);
  if (n > free) {
    const retryAfterMs = Number(divideUp(ahead + BigInt(n) * cost - most, limit));
    return { ok: false, taken: 0, remaining: free, retryAfterMs, resetMs: Number(divideUp(ahead, limit)), next: null };
  }
  const taken = Math.max(n, Math.min(upTo, free));
  const after = ahead + BigInt(taken) * cost;
  const resetMs = Number(divideUp(after, limit));
  return { ok: true, taken, remaining: free - taken, retryAfterMs: 0, resetMs, next: arrivalAt(now, after, limit) };
}
