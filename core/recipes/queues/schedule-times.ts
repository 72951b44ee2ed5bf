/**
 * Refuses the times of a schedule that its author and the store may read differently. It applies only to declarations, so a stored
 * schedule keeps its times.
 */
import { errBadField } from "../../errors.ts";

/** `CRON_TZ=ZONE` or `TZ=ZONE` at the start of an expression. The second group is the zone. */
export const ZONE_PREFIX = /^\s*(?:CRON_)?TZ=(["']?)([^\s"']+)\1\s/;

/** A list of every second, minute and hour takes 400 characters. Parsing a field can take a thousand times as long as reading it. */
export const CRON_CHARS_MAX = 1_000;

/** Names of three letters that mean the same to people and to runtimes. These read `BST` as Bangladesh, and `EST` as Panama. */
const UNAMBIGUOUS = ["UTC", "UCT", "GMT", "WET", "CET", "MET", "EET", "CAT", "EAT", "JST", "HST", "PRC", "ROC", "ROK"];

/** A weekday that is written as a number. Those after `#` and `/` are counts. */
const NUMBERED_DAY = /(?:^|[,-])\d/;

/** @throws QuorateError `badField` */
export function checkTimes({ cron, tz }: { readonly cron?: string | undefined; readonly tz?: string | undefined }): void {
  if (cron === undefined) {
    if ((tz ?? "UTC") === "UTC") return;
    throw errBadField("tz", "tz: an interval has no time zone. Remove tz, or use cron for a time of day");
  }
  const [prefix = "", , zone] = ZONE_PREFIX.exec(cron) ?? [];
  checkZone("tz", tz);
  checkZone("cron", zone);
  const fields = String(cron).slice(prefix.length).trim().split(/\s+/);
  // Quartz begins with the seconds, and requires `?` as the day of the month beside a weekday. Spring accepts the same expression.
  if (fields[3] === "?" && NUMBERED_DAY.test(fields[5] ?? "")) {
    const cause = `the weekday ${fields[5]} is ambiguous, because 1 is Sunday in Quartz and Monday in cron`;
    throw errBadField("cron", `cron: ${cause}. Write it by name, such as MON-FRI, FRI#3 or FRI#L`);
  }
}

function checkZone(field: string, name = "UTC"): void {
  if (!/^[a-z]{3}$/i.test(name) || UNAMBIGUOUS.includes(name.toUpperCase())) return;
  throw errBadField(field, `${field}: ${name} is an ambiguous time zone. Write it in full, such as Europe/London or America/New_York`);
}
