/** Computes the next tick of a schedule from a cron expression and a time zone, with the library croner. */
import { Cron, type CronOptions } from "croner";
import type { NextTick } from "../../core/recipes/queues/schedule.ts";
import { patternOf } from "./dialects.ts";

const OPTIONS: CronOptions = {
  paused: true,
  // Allows steps from a number, such as `0/15`.
  sloppyRanges: true,
  // When the clocks change, each time of a list or a range still runs once, as in a crontab.
  fixedTimeRule: "no-wildcard",
};

/** @throws Error with the parser's message if the expression is invalid */
export const nextTick: NextTick = ({ cron, everyMs, tz }, afterMs) => {
  if (everyMs !== undefined) return afterMs + everyMs;
  const { pattern, timezone } = patternOf(cron!, tz);
  try {
    return new Cron(pattern, { ...OPTIONS, timezone }).nextRun(new Date(afterMs))?.getTime() ?? null;
  } catch (cause) {
    // For this mistake, croner nests three messages about its internals.
    if (!String(cause).includes("Invalid timezone")) throw cause;
    throw new Error(`${JSON.stringify(timezone)} is not a known time zone: use a name such as Europe/Berlin`, { cause });
  }
};
