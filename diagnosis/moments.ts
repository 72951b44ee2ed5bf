/**
 * Parses times as people type them: "10:30", "yesterday 22:00", "10m ago". These are local times, while the store accepts only revisions,
 * durations, and times with a zone.
 */
import { errBadField } from "../core/errors.ts";
import { isRealDay } from "../core/recipes/days.ts";
import { parseDuration } from "../core/recipes/durations.ts";

/** For hints and errors. */
export const MOMENTS = '"10:30", "yesterday 22:00", "10m ago", "2026-01-31 08:00" or a revision';

/** Words for units, without an `s` at the end. A month is missing, because it has no fixed length. */
const UNIT_NAMES: Readonly<Record<string, string>> = {
  sec: "1s",
  second: "1s",
  min: "1m",
  minute: "1m",
  hr: "1h",
  hour: "1h",
  day: "1d",
  w: "7d",
  week: "7d",
};
const WEEKDAYS = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];
const MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

/**
 * Converts text to a point in history for `GET /v1/diff`: a revision, a duration, or a time with its zone.
 * @param now the user's current time
 * @param field name for errors
 * @throws QuorateError `badField`
 */
export function momentIn(text: string, now: Date = new Date(), field = "since"): string {
  const given = text.trim();
  // JavaScript parses most times after an ISO date, including zones. A date alone would be midnight UTC.
  const isExact = /^\d{4}-\d\d-\d\d/.test(given);
  if (!isExact) {
    const input = given.toLowerCase().replaceAll(/\s+/g, " ");
    if (input === "now") return "0s";
    const revision = /^(?:rev(?:ision)? ?)?(\d+)$/.exec(input)?.[1];
    if (revision !== undefined) return revision;
    const duration = durationIn(input);
    if (duration !== undefined) return duration;
  }
  const time = isExact ? new Date(/^\d{4}-\d\d-\d\d$/.test(given) ? `${given}T00:00` : given) : timeIn(given.toLowerCase(), now);
  if (time === undefined || Number.isNaN(time.getTime()) || (isExact && !isRealDay(given)))
    throw errBadField(field, `${field}: ${JSON.stringify(text)} is not understood; write ${MOMENTS}`);
  return time.toISOString();
}

/** Reads `10m`, `2 hours ago`, `1h 30m ago`. @returns one duration; undefined if it is something else */
function durationIn(input: string): string | undefined {
  const length = input
    .replace(/^(the )?last /, "")
    .replace(/ ago$/, "")
    .replace(/^an? /, "1 ")
    .replaceAll(" and ", " ");
  // Servers of every release read this form, and milliseconds.
  if (/^\d+(\.\d+)?(ms|s|m|h|d)$/.test(length)) return length;
  const ms = parseDuration(length.replaceAll(/(\d),(\d)/g, "$1.$2").replaceAll(/([\d.]+) ?([a-z]+)/g, withoutUnitName));
  return ms === undefined ? undefined : `${Math.round(ms)}ms`;
}

/** Rewrites a term such as `2 hours` in the duration syntax. */
function withoutUnitName(term: string, count: string, name: string): string {
  const singular = name.replace(/s$/, "");
  return Object.hasOwn(UNIT_NAMES, singular) ? `${Number(count) * parseDuration(UNIT_NAMES[singular]!)!}ms` : term;
}

interface Day {
  readonly date: Date;
  /** Recurrence period in days; 0: the day does not recur. */
  readonly againDays: number;
}

/** Parses a day, a time of day, or both, in any order. A recurring one, such as a time alone, means its latest occurrence. */
function timeIn(input: string, now: Date): Date | undefined {
  const text = input.replace(/\bnoon\b/, "12:00").replace(/\bmidnight\b/, "0:00");
  const clock = /(?:^|\s)(?:at\s+)?(\d{1,2})(?::(\d\d)(?::(\d\d))?(?:\s?([ap]m))?|\s?([ap]m))(?=$|[\s,])/.exec(text);
  const [whole = "", hours = "0", minutes = "0", seconds = "0", half = clock?.[5]] = clock ?? [];
  const [hour, minute, second] = [Number(hours), Number(minutes), Number(seconds)];
  if (hour > 23 || minute > 59 || second > 59 || (half !== undefined && (hour < 1 || hour > 12))) return undefined;
  const rest = text
    .replace(whole, " ")
    .replaceAll(/[\s,]+/g, " ")
    .trim();
  const day = rest === "" && clock !== null ? { date: now, againDays: 1 } : dayIn(rest, now);
  if (day === undefined) return undefined;
  const hourOfDay = half === undefined ? hour : (hour % 12) + (half === "pm" ? 12 : 0);
  const { date, againDays } = day;
  const before = (days: number): Date => new Date(date.getFullYear(), date.getMonth(), date.getDate() - days, hourOfDay, minute, second);
  return before(0) > now ? before(againDays) : before(0);
}

function dayIn(input: string, now: Date): Day | undefined {
  const before = (days: number): Date => new Date(now.getFullYear(), now.getMonth(), now.getDate() - days);
  if (input === "today") return { date: before(0), againDays: 0 };
  if (input === "yesterday") return { date: before(1), againDays: 0 };
  const name = input.replace(/^(last|on) /, "");
  const weekday = name.length < 3 ? -1 : WEEKDAYS.findIndex((one) => one.startsWith(name));
  if (weekday >= 0) return { date: before((now.getDay() - weekday + 7) % 7), againDays: 7 };
  // With slashes, the order of day and month differs from country to country.
  const [, dotDay, dotMonth, dotYear] = /^(\d{1,2})\.(\d{1,2})\.(\d{4})?$/.exec(input) ?? [];
  if (dotDay !== undefined) return dateOf(Number(dotDay), Number(dotMonth) - 1, dotYear, now);
  const [, first, month = "", second, year] = /^(?:(\d{1,2})\.? )?([a-z]{3,9})\.?(?: (\d{1,2}))?(?: (\d{4}))?$/.exec(input) ?? [];
  const number = first ?? second;
  return number === undefined
    ? undefined
    : dateOf(
        Number(number),
        MONTHS.findIndex((short) => month.startsWith(short)),
        year,
        now,
      );
}

/** Without a year, it is the latest such day. @returns undefined if there is no such day */
function dateOf(day: number, month: number, year: string | undefined, now: Date): Day | undefined {
  const at = (of: number): Date => new Date(of, month, day);
  const thisYear = at(now.getFullYear());
  const date = year !== undefined ? at(Number(year)) : thisYear <= now ? thisYear : at(now.getFullYear() - 1);
  return date.getMonth() === month && date.getDate() === day ? { date, againDays: 0 } : undefined;
}
