/** Tells requests that keep coming from a few stray ones, for the reports on services and tokens. */

/** Requests count as sustained once they span this time, which is longer than a restart takes. */
export const SUSTAINED_MS = 20_000;
/** A pause of this length ends an activity. */
export const PAUSE_MS_MAX = 300_000;

/** Fewer requests may be those of an operator who looks into a warning. */
const REQUESTS_MIN = 4;
/** Requests within this time count as one, because a command makes several. */
const SAME_REQUEST_MS = 1_000;

/** The times of a series of requests without a long pause. */
export interface Activity {
  firstMs: number;
  lastMs: number;
  /** The last `REQUESTS_MIN` requests, the oldest first. */
  recentMs: readonly number[];
  /** The requests before and after the latest pause of at least `SUSTAINED_MS`. */
  pause?: { readonly beforeMs: number; readonly afterMs: number };
}

/** A series without requests. */
export const newActivity = (firstMs: number): Activity => ({ firstMs, lastMs: firstMs, recentMs: [] });

/** Records an open stream, which stands for any number of requests. */
export function extendByStream(activity: Activity, nowMs: number): void {
  activity.lastMs = nowMs;
  activity.recentMs = Array.from({ length: REQUESTS_MIN }, () => nowMs);
}

/** Adds a request. After a long pause, it is the first of a new series. */
export function extend(activity: Activity, nowMs: number): void {
  if (nowMs - activity.lastMs > PAUSE_MS_MAX) activity.firstMs = nowMs;
  if (nowMs - activity.lastMs >= SUSTAINED_MS) activity.pause = { beforeMs: activity.lastMs, afterMs: nowMs };
  if (nowMs - (activity.recentMs.at(-1) ?? -Infinity) >= SAME_REQUEST_MS)
    activity.recentMs = [...activity.recentMs, nowMs].slice(-REQUESTS_MIN);
  activity.lastMs = nowMs;
}

/**
 * Whether requests have kept coming, and have not stopped. They have stopped after a pause as long as they have lasted, so that a short
 * burst is over before an alert fires, while rare requests keep it firing.
 * @param fromMs earlier requests do not count
 */
export function isSustained({ firstMs, lastMs, recentMs, pause }: Activity, nowMs: number, fromMs = -Infinity): boolean {
  // Otherwise one request would be enough, long after an idle service was scaled to zero.
  const resumedMs = pause !== undefined && pause.beforeMs < fromMs ? pause.afterMs : -Infinity;
  const beganMs = Math.max(firstMs, fromMs, resumedMs);
  const lastedMs = lastMs - beganMs;
  const areEnough = recentMs.filter((atMs) => atMs >= beganMs).length === REQUESTS_MIN;
  return areEnough && lastedMs >= SUSTAINED_MS && nowMs - lastMs <= Math.min(lastedMs, PAUSE_MS_MAX);
}
