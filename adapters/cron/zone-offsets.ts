/** The offsets of time zones from UTC, and when they change. */

/** The moment at which the clocks of a zone are changed, with its offsets in ms. */
export interface ClockChange {
  readonly atMs: number;
  readonly before: number;
  readonly after: number;
}

/** A format takes much memory, and clients can spell a zone in any case. */
const FORMATS_MAX = 500;
const formats = new Map<string, Intl.DateTimeFormat>();

function formatOf(timeZone: string): Intl.DateTimeFormat {
  let format = formats.get(timeZone);
  if (format !== undefined) return format;
  try {
    format = new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
  } catch (cause) {
    throw new Error(`${JSON.stringify(timeZone)} is not a known time zone: use a name such as Europe/Berlin`, { cause });
  }
  if (formats.size === FORMATS_MAX) formats.clear();
  formats.set(timeZone, format);
  return format;
}

/** How many ms the clocks of a zone are ahead of UTC at a moment. @throws Error for an unknown zone */
export function offsetAt(zone: string, ms: number): number {
  if (zone === "UTC") return 0;
  const { value } = formatOf(zone)
    .formatToParts(ms)
    .find(({ type }) => type === "timeZoneName")!;
  const [hours = 0, minutes = 0, seconds = 0] = value.match(/\d+/g)?.map(Number) ?? [];
  return (value.includes("+") ? 1_000 : -1_000) * (3_600 * hours + 60 * minutes + seconds);
}

/** Finds the change after one whole second and up to another. They must be too close together for two changes. */
export function changeBetween(zone: string, fromMs: number, toMs: number): ClockChange | undefined {
  const [before, after] = [offsetAt(zone, fromMs), offsetAt(zone, toMs)];
  if (before === after) return undefined;
  let [early, late] = [fromMs, toMs];
  while (late - early > 1_000) {
    const middle = early + Math.floor((late - early) / 2_000) * 1_000;
    if (offsetAt(zone, middle) === before) early = middle;
    else late = middle;
  }
  return { atMs: late, before, after };
}
