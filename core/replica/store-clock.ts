/**
 * The store's clock on one member. It never goes back. It follows the wall clock forward, as after an outage or a suspension, and while it
 * is ahead of the wall clock, it is slowed by a tenth.
 *
 *     wall clock      12:00 … 12:10 | stopped until 14:00 | 14:00 … 14:10 | set back to 09:10 … 09:20
 *     store's clock   12:00 … 12:10 |                     | 14:00 … 14:10 |             14:10 … 14:19
 */
import type { Clock } from "./clock-port.ts";

/** How much the time is slowed while it is ahead of the wall clock, as a fraction of the elapsed time. */
const SLOWED_BY = 0.1;
/** The two clocks of a machine are not read at exactly the same moment, so smaller differences mean nothing. */
const MOVE_MS_MIN = 50;

/** Measures the time since it was last set. Times are in milliseconds since 1970. */
export class StoreClock {
  readonly #clock: Clock;
  #nowMs = 0;
  #readAt = 0;
  /** Difference between the wall clock and the monotonic one, as far as the time has followed it. */
  #offset = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Sets the time. */
  set(nowMs: number): void {
    this.#readAt = this.#clock.monotonicMs();
    this.#offset = this.#clock.wallMs() - this.#readAt;
    this.#nowMs = nowMs;
  }

  /** Returns the time. @param reachedMs a time that was certainly reached, to which the clock moves if it is behind */
  read(reachedMs = 0): number {
    const now = this.#clock.monotonicMs();
    const elapsed = Math.max(0, now - this.#readAt);
    this.#readAt = now;
    const ahead = Math.max(0, this.#nowMs + elapsed - this.#clock.wallMs());
    this.#nowMs = Math.max(reachedMs, this.#nowMs + elapsed - Math.min(ahead, SLOWED_BY * elapsed));
    return Math.floor(this.#nowMs);
  }

  /**
   * Moves the time forward by as much as the wall clock was moved since the last call, but not past it. A clock that was always wrong
   * therefore changes nothing on a member that has got the right time from another one.
   */
  followWall(): void {
    this.read();
    const wall = this.#clock.wallMs();
    const moved = wall - this.#readAt - this.#offset;
    if (Math.abs(moved) < MOVE_MS_MIN) return;
    this.#offset += moved;
    this.#nowMs += Math.max(0, Math.min(moved, wall - this.#nowMs));
  }
}
