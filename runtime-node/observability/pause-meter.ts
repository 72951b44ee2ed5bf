/** Measures event-loop pauses, caused by a long task or by CPU starvation. A paused member sends no responses or heartbeats. */

import { performance } from "node:perf_hooks";
import { RecentMaximum } from "../../core/api/recent-maximum.ts";
import { TICKER_MS, onTick } from "../process/ticker.ts";

/**
 * Sampling interval under load; shorter pauses go unnoticed. An idle loop is sampled once per tick, or sampling would dominate its CPU use.
 */
export const PAUSE_TICK_MS = 10;
/** The utilisation at which the event loop counts as busy, and the measurement window. */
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
   * Takes a sample.
   * @param intervalMs scheduled time since the last sample @param activeMs how long the event loop was busy since then
   */
  tick(intervalMs = PAUSE_TICK_MS, activeMs = 0): void {
    const now = this.#nowMs();
    const late = now - this.#tickedAt - intervalMs;
    // The blocking task may have started at any time before this sample was due.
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
  const sample = (intervalMs: number): void => {
    const now = performance.eventLoopUtilization();
    meter.tick(intervalMs, performance.eventLoopUtilization(now, before).active);
    before = now;
    const { idle, active, utilization } = performance.eventLoopUtilization(now, window);
    const isUnknown = now.idle + now.active === 0; // Deno and Bun do not measure it
    if (isUnknown) isBusy = true;
    else if (idle + active >= WINDOW_MS) [isBusy, window] = [utilization > BUSY_PART, now];
    timer = isBusy ? setTimeout(() => sample(PAUSE_TICK_MS), PAUSE_TICK_MS).unref() : undefined;
  };
  const end = onTick(TICKER_MS, () => {
    if (!isBusy) sample(TICKER_MS);
  });
  return () => {
    end();
    clearTimeout(timer);
  };
}
