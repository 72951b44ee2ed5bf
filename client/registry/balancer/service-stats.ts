/** What is normal for a service, as one process has seen it. Each instance is compared with this. */
import { Baseline } from "./baseline.ts";

/** A response is overdue after this multiple of the usual latency. */
const LATENCY_FACTOR = 4;
/** Shorter silences are common, for example during garbage collection. */
const OVERDUE_MS_MIN = 100;
/** An instance that regularly responds within this time keeps its share, however fast the others are. */
const LATE_MS_MIN = 1_000;
/** For this long after a read, another one is expected soon. */
const READS_EXPECTED_MS = 2_000;

/** A moving geometric mean, which a few long polls hardly change. */
export class UsualLatency {
  /** undefined before the first response. */
  ms: number | undefined;
  readonly #smoothing: number;

  /** @param smoothing the weight of the newest response, from 0 to 1 */
  constructor(smoothing: number) {
    this.#smoothing = smoothing;
  }

  add(latencyMs: number): void {
    const newest = Math.max(1, latencyMs);
    this.ms = (this.ms ?? newest) ** (1 - this.#smoothing) * newest ** this.#smoothing;
  }
}

/** The results of all instances together. */
export class ServiceStats {
  readonly failures = new Baseline();
  readonly delays = new Baseline();
  readonly latency = new UsualLatency(0.05);
  /** Number of successful responses that were not late. */
  successes = 0;
  /** When the last read began, on the monotonic clock. */
  lastReadMs = -Infinity;

  /** A response that takes this long does not show that its instance works. */
  get lateMs(): number {
    return Math.max(LATE_MS_MIN, LATENCY_FACTOR * (this.latency.ms ?? 0));
  }

  /** Records a response below status 500. */
  succeeded(latencyMs: number): void {
    if (latencyMs < this.lateMs) this.successes++;
    this.latency.add(latencyMs);
  }

  /** After how long a response is overdue at an instance with this latency. */
  overdueMs(own: UsualLatency): number {
    const usualMs = own.ms ?? this.latency.ms ?? Infinity;
    return Math.min(this.lateMs, Math.max(OVERDUE_MS_MIN, LATENCY_FACTOR * usualMs));
  }

  /** Whether a read can soon test a doubtful instance, so that no write has to. */
  expectsReads(nowMs: number): boolean {
    return nowMs - this.lastReadMs < READS_EXPECTED_MS;
  }
}
