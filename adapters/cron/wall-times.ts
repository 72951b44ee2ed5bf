/** Finds the wall-clock times that a cron pattern matches, with the library croner. They are written as if they were in UTC. */
import { Cron, type CronOptions, CronPattern } from "croner";

const OPTIONS = {
  // Allows steps from a number, such as `0/15`.
  sloppyRanges: true,
  // When the clocks change, each time of a list or a range still runs once, as in a crontab.
  fixedTimeRule: "no-wildcard",
} satisfies CronOptions;

/** A year begins on one of seven weekdays, and is a leap year or not. */
const CALENDARS = 14;

export class WallTimes {
  /** Whether its second, minute and hour have neither a wildcard nor a step. */
  readonly isFixed: boolean;
  /** From the second to the weekday. */
  readonly #fields: string;
  /** Not 0 for each year that it allows. */
  readonly #years: readonly number[];

  /** @throws Error with the parser's message */
  constructor(pattern: string) {
    const parsed = new CronPattern(pattern, undefined, OPTIONS);
    const fields = parsed.pattern.trim().split(/\s+/);
    this.isFixed = parsed.isFixedTime;
    this.#fields = (fields.length === 5 ? ["0", ...fields] : fields.slice(0, 6)).join(" ");
    this.#years = parsed.year;
  }

  /** The first match after a time; null if there is none. */
  after(ms: number): number | null {
    const from = new Date(ms);
    const years = this.#yearsFrom(from.getUTCFullYear());
    if (years.length === 0) return null;
    return new Cron(`${this.#fields} ${years.join()}`, { ...OPTIONS, utcOffset: 0 }).nextRun(from)?.getTime() ?? null;
  }

  /** Of the later years with the same calendar, only the first can have the next match. croner would try each day of up to 8,000. */
  #yearsFrom(first: number): number[] {
    const byCalendar = new Map<number, number>();
    for (let year = first + 1; year < this.#years.length && byCalendar.size < CALENDARS; year++) {
      if (!this.#years[year]) continue;
      const calendar = 7 * new Date(Date.UTC(year, 1, 29)).getUTCMonth() + new Date(Date.UTC(year, 0)).getUTCDay();
      if (!byCalendar.has(calendar)) byCalendar.set(calendar, year);
    }
    return [...(this.#years[first] ? [first] : []), ...byCalendar.values()];
  }
}
