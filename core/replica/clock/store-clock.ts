/**
 * The store's clock on one member, which has two readings. The time of day follows a reference in both directions. The timestamp for the log
 * never goes back: while it is ahead of the time of day, it is slowed by a tenth. See core/store/clock-corrections.ts.
 *
 *     reference     12:00 … 12:10 | stopped until 14:00 | 14:00 … 14:10 | set back to 09:10 … 09:20
 *     time of day   12:00 … 12:10 |                     | 14:00 … 14:10 |             09:10 … 09:20
 *     timestamp     12:00 … 12:10 |                     | 14:00 … 14:10 |             14:10 … 14:19
 */
import { SLOW_RATE } from "../../store/clock-corrections.ts";
import type { Clock } from "../clock-port.ts";

/** The two clocks of a machine are not read at exactly the same moment, so smaller differences mean nothing. */
const MOVE_MS_MIN = 50;
/** Up to this lead, the time of day is slowed instead of set back, for at most 30 seconds. Ordinary skew therefore reorders nothing. */
const SLOWED_MS_MAX = 3_000;

/** Measures the time since it was last set. Times are in milliseconds since 1970. */
export class StoreClock {
  readonly #clock: Pick<Clock, "monotonicMs">;
  #timeMs = 0;
  #logMs = 0;
  /** How much the time of day still has to lose. */
  #leadMs = 0;
  #readAt = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** The time of day as of the last `set` or `advance`. */
  get timeMs(): number {
    return Math.floor(this.#timeMs);
  }

  /** The timestamp as of the last `set` or `advance`. Never less than `timeMs`. */
  get logMs(): number {
    return Math.floor(this.#logMs);
  }

  set({ timeMs, logMs }: { readonly timeMs: number; readonly logMs: number }): void {
    this.#readAt = this.#clock.monotonicMs();
    this.#timeMs = timeMs;
    this.#logMs = Math.max(timeMs, logMs);
    this.#leadMs = 0;
  }

  /** Adds the elapsed time. @param reachedMs a timestamp that was certainly reached. If it is ahead, both readings move by the difference */
  advance(reachedMs = 0): void {
    const now = this.#clock.monotonicMs();
    const elapsed = Math.max(0, now - this.#readAt);
    this.#readAt = now;
    const lost = Math.min(this.#leadMs, elapsed - SLOW_RATE * elapsed);
    const isAhead = this.#logMs > this.#timeMs;
    this.#leadMs -= lost;
    this.#timeMs += elapsed - lost;
    this.#logMs = isAhead ? Math.max(this.#timeMs, this.#logMs + SLOW_RATE * elapsed) : this.#timeMs;
    if (reachedMs <= this.#logMs) return;
    this.#timeMs = reachedMs - (this.#logMs - this.#timeMs);
    this.#logMs = reachedMs;
  }

  /** Adopts the time of a reference. Call `advance` first. @returns by how much the time of day has moved at once */
  follow(referenceMs: number): number {
    const leadMs = this.#timeMs - referenceMs;
    const isGradual = leadMs > -MOVE_MS_MIN && leadMs <= SLOWED_MS_MAX;
    this.#leadMs = isGradual ? Math.max(0, leadMs) : 0;
    if (isGradual) return 0;
    this.#timeMs = referenceMs;
    // The commands before and after a correction must differ in their timestamps.
    this.#logMs = Math.max(referenceMs, this.#logMs + 1);
    return -Math.round(leadMs);
  }
}
