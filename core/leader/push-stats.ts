/** What the dispatcher of one store has done on this member, for the metrics. */

/** Upper bounds of the buckets of `PushStats.durationBuckets`. */
export const PUSH_DURATION_BOUNDS_SECONDS: readonly number[] = [0.005, 0.025, 0.1, 0.25, 1, 2.5, 10, 30, 120];

/** `delivered`: a status of 2xx. `rejected`: any other status. `failed`: no response. */
export type PushOutcome = "delivered" | "rejected" | "failed";

export class PushStats {
  readonly attempts: Record<PushOutcome, number> = { delivered: 0, rejected: 0, failed: 0 };
  /** Messages that are being pushed, and the size of their bodies. */
  inFlight = 0;
  inFlightBytes = 0;
  /** Total duration of all attempts. */
  durationSeconds = 0;
  /** For each bound, the number of attempts that took at most as long. */
  readonly durationBuckets: number[] = PUSH_DURATION_BOUNDS_SECONDS.map(() => 0);

  count(outcome: PushOutcome, seconds: number): void {
    this.attempts[outcome]++;
    this.durationSeconds += seconds;
    for (const [at, bound] of PUSH_DURATION_BOUNDS_SECONDS.entries()) if (seconds <= bound) this.durationBuckets[at]!++;
  }
}
