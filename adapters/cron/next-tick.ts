/** Computes the next tick of a schedule from a cron expression and a time zone, with the library croner. */
import { Cron } from "croner";
import type { NextTick } from "../../core/recipes/queues/schedule.ts";
import { patternOf } from "./dialects.ts";

/** @throws Error with the parser's message if the expression is invalid */
export const nextTick: NextTick = ({ cron, everyMs, tz }, afterMs) => {
  if (everyMs !== undefined) return afterMs + everyMs;
  const { pattern, timezone } = patternOf(cron!, tz);
  try {
    // `sloppyRanges` allows steps from a number, such as `0/15`.
    return new Cron(pattern, { timezone, paused: true, sloppyRanges: true }).nextRun(new Date(afterMs))?.getTime() ?? null;
  } catch (cause) {
    // For this mistake, croner nests three messages about its internals.
    if (!String(cause).includes("Invalid timezone")) throw cause;
    throw new Error(`${JSON.stringify(timezone)} is not a known time zone: use a name such as Europe/Berlin`, { cause });
  }
};
