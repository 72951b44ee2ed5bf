/** Translates cron expressions of crontabs, Kubernetes and AWS EventBridge to the syntax of croner. */
import { CRON_CHARS_MAX, ZONE_PREFIX } from "../../core/recipes/queues/schedule-times.ts";

export interface CronPattern {
  readonly pattern: string;
  readonly timezone: string;
}

const YEAR_RANGES_MAX = 20;
const WEEKDAYS = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];

/** @param tz time zone given separately from the expression @throws Error that describes the problem */
export function patternOf(expression: string, tz: string | undefined): CronPattern {
  if (expression.length > CRON_CHARS_MAX)
    throw new Error(`an expression must have at most ${CRON_CHARS_MAX} characters: use ranges and steps`);
  const [prefix = "", , zone] = ZONE_PREFIX.exec(expression) ?? [];
  if (zone !== undefined && tz !== undefined && zone !== tz) throw new Error(`the time zone ${tz} differs from ${zone} in the expression`);
  const text = expression.slice(prefix.length).trim();
  if (/^(?:rate\(|@every\b)/.test(text)) throw new Error(`${text} is an interval: set every instead of cron, such as "5m"`);
  const wrapped = /^cron\((.*)\)$/.exec(text)?.[1];
  const fields = (wrapped ?? text).trim().split(/\s+/);
  if (wrapped !== undefined && fields.length !== 6)
    throw new Error("cron(…) of AWS has six fields: minute, hour, day of month, month, day of week and year");
  // AWS requires `?` in one of its day fields. With the seconds first, these would be the hour and the month, where no dialect has it.
  const isAws = wrapped !== undefined || (fields.length === 6 && (fields[2] === "?" || fields[4] === "?"));
  const all = isAws ? ["0", ...fields.with(4, awsWeekdays(fields[4]!))] : fields;
  // croner visits each year of each range, up to 9999.
  if ((all[6]?.match(/[^,]*[-/*][^,]*/g)?.length ?? 0) > YEAR_RANGES_MAX)
    throw new Error(`the year must have at most ${YEAR_RANGES_MAX} ranges`);
  const timeSizes = all.length === 5 ? [60, 24] : [60, 60, 24];
  const listed = all.map((field, at) =>
    at < timeSizes.length ? field.replace(/[^,]+/g, (part) => expandSteps(part, timeSizes[at]!)) : field,
  );
  return { pattern: listed.map((field) => (field === "?" ? "*" : field)).join(" "), timezone: zone ?? (tz || "UTC") };
}

/**
 * Writes a range with a step, such as `2-14/6`, as a list. When the clocks change, a crontab treats it as fixed times, but croner as an
 * interval. Anything else is left for croner to accept or refuse.
 * @param size the number of values that the field has
 */
function expandSteps(part: string, size: number): string {
  const [from = 0, to = 0, step = 0] = /^(\d\d?)-(\d\d?)\/(\d\d?)$/.exec(part)?.slice(1).map(Number) ?? [];
  const isValidRange = from <= to && to < size;
  const isValidStep = step > 0 && step <= size;
  if (!isValidRange || !isValidStep) return part;
  return Array.from({ length: Math.floor((to - from) / step) + 1 }, (_, index) => from + index * step).join();
}

/** AWS numbers Sunday as 1, cron as 0. Numbers after `#` and `/` are not weekdays. */
function awsWeekdays(field: string): string {
  const days = field
    .toUpperCase()
    .replace(/^L$/, "7")
    .replace(new RegExp(WEEKDAYS.join("|"), "g"), (name) => String(WEEKDAYS.indexOf(name) + 1))
    // In AWS, an open range ends on Saturday. In cron it would extend to 7, which also means Sunday.
    .replace(/(?<=^|,)(\d)\//g, "$1-7/");
  return days
    .replace(/(?<![#/\d])\d+/g, (day) => {
      if (!(Number(day) >= 1 && Number(day) <= 7)) throw new Error(`AWS counts days of the week from 1 (Sunday) to 7; ${day} is none`);
      return String(Number(day) - 1);
    })
    .replace(/([1-6])-0/g, "$1-7");
}
