/**
 * Converts the timestamps of the log to times of day. They are the same until a clock is set back. Timestamps never decrease, so from then
 * on they are ahead, and advance a tenth slower until the time of day has reached them.
 *
 *     time of day   12:00   13:00 (wrong)   12:01 (corrected)   13:01   22:01
 *     timestamp     12:00   13:00           13:01               13:55   22:01
 *     converted     12:00   12:01           12:01               13:01   22:01
 *
 * The leader lists the corrections in a key of the default store, for all namespaces. Applying a command never depends on them.
 */
import { type Bytes, ascii } from "../bytes/bytes.ts";

export const CLOCK_KEY = ascii("/quorate/clock");

/** The speed of a clock that waits for another one to reach it. */
export const SLOW_RATE = 0.9;

/** A moment at which the time of day has changed relative to the timestamps. */
export interface ClockCorrection {
  /** The first timestamp to which it applies. */
  readonly logMs: number;
  /** The time of day at that timestamp. */
  readonly timeMs: number;
  /** By how much the time of day has changed; negative if it was set back. */
  readonly stepMs: number;
  /** Set if it has undone a step forward, and is therefore no error itself. */
  readonly isFinal?: true;
  /** Set if the cluster has started with this step back, so that its next start may undo it. */
  readonly isAtStart?: true;
}

/** Oldest first. */
export type ClockCorrections = readonly ClockCorrection[];

export const NO_CORRECTIONS: ClockCorrections = [];

/** A value that another program has written counts as no corrections, and the leader replaces it if it needs any. */
export function parseCorrections(value: Bytes): ClockCorrections {
  try {
    const list = JSON.parse(value) as ClockCorrections;
    const isValid = list.every(
      ({ logMs, timeMs, stepMs }, at) => [logMs, timeMs, stepMs].every(Number.isSafeInteger) && logMs >= (list[at - 1]?.logMs ?? 0),
    );
    return isValid ? list : NO_CORRECTIONS;
  } catch {
    return NO_CORRECTIONS;
  }
}

/** The time of day of a timestamp. It never decreases with the timestamp: nothing is dated later than a correction that followed it. */
export function timeOfDay(corrections: ClockCorrections, logMs: number): number {
  return corrections.reduce((ms, later) => (later.logMs > logMs ? Math.min(ms, later.timeMs) : ms), shownAt(corrections, logMs));
}

/** What the clock showed at a timestamp, whether or not that was right. */
function shownAt(corrections: ClockCorrections, logMs: number): number {
  const last = corrections.findLast((one) => one.logMs <= logMs);
  return last === undefined ? logMs : Math.min(logMs, last.timeMs + Math.round((logMs - last.logMs) / SLOW_RATE));
}
