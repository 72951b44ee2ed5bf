/** Tells requests that keep coming from a few stray ones, for the reports on services and tokens. */

/** Requests count as sustained once they span this time, which is longer than a restart takes. */
export const SUSTAINED_MS = 20_000;
/** A pause of this length ends an activity. */
export const PAUSE_MS_MAX = 300_000;

/** The times of the first and the latest request of a series without a long pause. */
export interface Activity {
  firstMs: number;
  lastMs: number;
  /** The requests before and after the latest pause of at least `SUSTAINED_MS`. */
  pause?: { readonly beforeMs: number; readonly afterMs: number };
}

/** Adds a request. After a long pause, it is the first of a new series. */
export function extend(activity: Activity, nowMs: number): void {
  if (nowMs - activity.lastMs > PAUSE_MS_MAX) activity.firstMs = nowMs;
  if (nowMs - activity.lastMs >= SUSTAINED_MS) activity.pause = { beforeMs: activity.lastMs, afterMs: nowMs };
  activity.lastMs = nowMs;
}

/**
 * Whether requests have kept coming, and have not stopped. They have stopped after a pause as long as they have lasted, so that a short
 * burst is over before an alert fires, while rare requests keep it firing.
 * @param fromMs earlier requests do not count
 */
export function isSustained({ firstMs, lastMs, pause }: Activity, nowMs: number, fromMs = -Infinity): boolean {
  // Otherwise one request would be enough, long after an idle service was scaled to zero.
  const resumedMs = pause !== undefined && pause.beforeMs < fromMs ? pause.afterMs : -Infinity;
  const lastedMs = lastMs - Math.max(firstMs, fromMs, resumedMs);
  return lastedMs >= SUSTAINED_MS && nowMs - lastMs <= Math.min(lastedMs, PAUSE_MS_MAX);
}
