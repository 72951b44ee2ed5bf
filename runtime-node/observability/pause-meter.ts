/**
 * Measures the longest pauses of the event loop. During a pause, the member answers nobody and sends no heartbeats, because it is busy with a
 * single task, or because the machine has no time for it.
 */

import { performance } from "node:perf_hooks";
import { RecentMaximum } from "../../core/api/recent-maximum.ts";
import { BEAT_MS, onBeat } from "../process/ticker.ts";

/**
 * Time between two looks at a busy event loop, in milliseconds. Shorter pauses are not noticed. One that has little to do is only looked at in
 * each beat, because looking more often would take a processor more time than all other work of the member.
 */
export const PAUSE_TICK_MS = 10;
/** Part of the time in which a busy event loop does something, and the time for which this is measured. */
const BUSY_PART = 0.2;
const WINDOW_MS = 500;

export class PauseMeter {
  readonly #nowMs: () => number;
  readonly #longest: RecentMaximum;
  #tickedAt: number;

  /** @param nowMs a monotonic clock */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
    this.#longest = new RecentMaximum(nowMs);
    this.#tickedAt = nowMs();
  }

  /**
   * Call this regularly.
   * @param intervalMs when it was to be called, counted from the last time @param activeMs how long the event loop was busy since then
   */
  tick(intervalMs = PAUSE_TICK_MS, activeMs = 0): void {
    const now = this.#nowMs();
    const late = now - this.#tickedAt - intervalMs;
    // What kept this call waiting has begun before it was due, at any time.
    const pause = late > 0 ? Math.min(late + intervalMs, Math.max(late, activeMs)) : 0;
    this.#tickedAt = now;
    this.#longest.observe(pause);
  }

  /** The longest pause of the last minute, in milliseconds. */
  get longestMs(): number {
    return this.#longest.value;
  }
}

/** Measures until the returned function is called, without keeping the process alive. */
export function measurePauses(meter: PauseMeter): () => void {
  let timer: NodeJS.Timeout | undefined;
  let isBusy = false;
  let before = performance.eventLoopUtilization();
  let window = before;
  const look = (intervalMs: number): void => {
    const now = performance.eventLoopUtilization();
    meter.tick(intervalMs, performance.eventLoopUtilization(now, before).active);
    before = now;
    const { idle, active, utilization } = performance.eventLoopUtilization(now, window);
    const isUnknown = now.idle + now.active === 0; // Deno and Bun do not measure it
    if (isUnknown) isBusy = true;
    else if (idle + active >= WINDOW_MS) [isBusy, window] = [utilization > BUSY_PART, now];
    timer = isBusy ? setTimeout(() => look(PAUSE_TICK_MS), PAUSE_TICK_MS).unref() : undefined;
  };
  const end = onBeat(BEAT_MS, () => {
    if (!isBusy) look(BEAT_MS);
  });
  return () => {
    end();
    clearTimeout(timer);
  };
}
