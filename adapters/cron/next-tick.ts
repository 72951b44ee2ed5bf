/**
 * Computes the next tick of a schedule from a cron expression and a time zone. The zone is applied here, because croner would convert each
 * matching second of an hour that the clocks skip or repeat, and that for hundreds of years.
 */
import { Cron } from "croner";
import type { NextTick } from "../../core/recipes/queues/schedule.ts";
import { patternOf } from "./dialects.ts";
import { WallTimes } from "./wall-times.ts";
import { changeBetween, offsetAt } from "./zone-offsets.ts";

const SECOND_MS = 1_000;
const DAY_MS = 86_400_000;
/** The clocks skip an hour once a year, and any day falls on each weekday within this many years. */
const SKIPS_MAX = 40;

/** @throws Error that describes the problem, if the expression is invalid or the clocks skip all of its times */
export const nextTick: NextTick = ({ cron, everyMs, tz }, afterMs) => {
  if (everyMs !== undefined) return afterMs + everyMs;
  const { pattern, timezone } = patternOf(cron!, tz);
  offsetAt(timezone, afterMs); // refuses an unknown zone
  const isSingleDate = pattern.includes(":");
  if (isSingleDate) return new Cron(pattern, { timezone }).nextRun(new Date(afterMs))?.getTime() ?? null;
  return nextRun(new WallTimes(pattern), timezone, Math.floor(afterMs / SECOND_MS) * SECOND_MS);
};

/** A fixed time runs once: at the change if it is skipped, and before it if it is repeated. Other times run whenever the clocks show them. */
function nextRun(times: WallTimes, zone: string, afterMs: number): number | null {
  const recent = times.isFixed ? changeBetween(zone, afterMs - DAY_MS, afterMs) : undefined;
  const shownBefore = recent === undefined ? -Infinity : recent.atMs + recent.before - SECOND_MS;
  let wall = times.after(Math.max(afterMs + offsetAt(zone, afterMs), shownBefore));
  for (let [fromMs, skips] = [afterMs, 0]; skips <= SKIPS_MAX;) {
    const dueMs = wall === null ? Infinity : wall - offsetAt(zone, fromMs);
    const change = changeBetween(zone, fromMs, Math.min(dueMs, fromMs + DAY_MS));
    if (change === undefined) {
      if (wall === null) return null;
      if (dueMs <= fromMs + DAY_MS) return dueMs;
      // Only a change on the first or the last day can skip or repeat a match.
      fromMs = dueMs - DAY_MS;
      continue;
    }
    const { atMs, before, after } = change;
    if (wall !== null && wall < atMs + after) {
      if (times.isFixed && Math.floor(wall / DAY_MS) === Math.floor((atMs + after) / DAY_MS)) return atMs;
      skips++;
    }
    fromMs = atMs;
    wall = times.after(atMs + (times.isFixed ? Math.max(before, after) : after) - SECOND_MS);
  }
  throw new Error(`the clocks of ${zone} skip every time of this expression: choose another hour, or UTC`);
}
