/**
 * The store's clock on one member. It never goes back, and has two readings, because a long outage looks the same as a wrong clock:
 *
 * - Delays and intervals use the _due time_. It follows the wall clock forward, as after an outage or a suspension. While it is ahead of
 *   the wall clock, it is slowed by a tenth.
 * - Commands are stamped with the _command time_, by which sessions expire. It only counts time that has certainly passed, so that they
 *   never expire early. After an outage it continues where it stopped, until `catchUp` moves it to the due time.
 *
 *     wall clock      12:00 … 12:10 | stopped until 14:00 | 14:00 … 14:10 | set back to 09:10 … 09:20
 *     due time        12:00 … 12:10 |                     | 14:00 … 14:10 |             14:10 … 14:19
 *     command time    12:00 … 12:10 |                     | 12:10 … 12:20 |             12:20 … 12:30
 */
import type { Clock } from "./clock-port.ts";

/** The two readings, in milliseconds since 1970. */
export interface StoreTime {
  /** Never ahead of the due time. */
  readonly commandMs: number;
  readonly dueMs: number;
}

/** How much the due time is slowed while it is ahead of the wall clock, as a fraction of the elapsed time. */
const SLOWED_BY = 0.1;
/** The two clocks of a machine are not read at exactly the same moment, so smaller differences mean nothing. */
const MOVE_MS_MIN = 50;

/** Measures the time since it was last set. */
export class StoreClock {
  readonly #clock: Clock;
  #commandMs = 0;
  #dueMs = 0;
  #readAt = 0;
  /** Difference between the wall clock and the monotonic one, as far as the due time has followed it. */
  #offset = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Sets both readings. */
  set({ commandMs, dueMs }: StoreTime): void {
    this.#readAt = this.#clock.monotonicMs();
    this.#offset = this.#clock.wallMs() - this.#readAt;
    [this.#commandMs, this.#dueMs] = [Math.min(commandMs, dueMs), dueMs];
  }

  /** Moves the readings forward to times that were certainly reached. */
  atLeast({ commandMs, dueMs }: StoreTime): void {
    this.read(); // otherwise the time since the last reading would be added on top of the new values
    this.#commandMs = Math.max(this.#commandMs, commandMs);
    this.#dueMs = Math.max(this.#dueMs, dueMs, commandMs);
  }

  read(): StoreTime {
    const now = this.#clock.monotonicMs();
    const elapsed = Math.max(0, now - this.#readAt);
    this.#readAt = now;
    const ahead = Math.max(0, this.#dueMs + elapsed - this.#clock.wallMs());
    this.#dueMs += elapsed - Math.min(ahead, SLOWED_BY * elapsed);
    this.#commandMs = Math.min(this.#commandMs + elapsed, this.#dueMs);
    return { commandMs: Math.floor(this.#commandMs), dueMs: Math.floor(this.#dueMs) };
  }

  /**
   * Moves the due time forward by as much as the wall clock was moved since the last call, but not past it. A clock that was always wrong
   * therefore changes nothing on a member that has got the right time from another one.
   */
  followWall(): void {
    this.read();
    const wall = this.#clock.wallMs();
    const moved = wall - this.#readAt - this.#offset;
    if (Math.abs(moved) < MOVE_MS_MIN) return;
    this.#offset += moved;
    this.#dueMs += Math.max(0, Math.min(moved, wall - this.#dueMs));
  }

  /** Moves the command time forward to the due time. */
  catchUp(): void {
    this.#commandMs = this.#dueMs;
  }
}
