/** The time zone of a cron schedule. */

/** `CRON_TZ=ZONE` or `TZ=ZONE` at the start of an expression. The second group is the zone. */
export const ZONE_PREFIX = /^\s*(?:CRON_)?TZ=(["']?)([^\s"']+)\1\s/;

/** Names of three letters that mean the same to people and to runtimes. */
const UNAMBIGUOUS = ["UTC", "UCT", "GMT", "WET", "CET", "MET", "EET", "CAT", "EAT", "JST", "HST", "PRC", "ROC", "ROK"];

/**
 * Returns a warning if a schedule's zone is an ambiguous abbreviation. Runtimes read `BST` as Bangladesh, and `EST` as Panama, which has no
 * daylight saving time. Released programs may depend on that, so it can only be reported.
 */
export function zoneWarning({ cron, tz }: { readonly cron?: string | undefined; readonly tz?: string | undefined }): string | undefined {
  if (cron === undefined) return undefined;
  const name = ZONE_PREFIX.exec(cron)?.[2] ?? tz ?? "UTC";
  if (!/^[a-z]{3}$/i.test(name) || UNAMBIGUOUS.includes(name.toUpperCase())) return undefined;
  const zone = zoneOf(name);
  if (zone === undefined) return undefined;
  return `${name} is an ambiguous time zone, and the schedule uses ${zone}. Write the zone that you mean in full, such as Europe/London or America/New_York.`;
}

/** @returns undefined for an unknown name, which the schedule reports as its problem */
function zoneOf(timeZone: string): string | undefined {
  try {
    return new Intl.DateTimeFormat("en", { timeZone }).resolvedOptions().timeZone;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return undefined;
  }
}
