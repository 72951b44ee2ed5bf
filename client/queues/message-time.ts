/** When a message is delivered. */
import { errBadField } from "../../core/errors.ts";
import { type Duration, optionalMs } from "../../core/recipes/durations.ts";

/** The options of `Queue.put` that say when. */
interface TimeOptions {
  readonly delay?: Duration | undefined;
  readonly at?: unknown;
}

/** RFC 3339. Without an offset, the time would depend on the machine's zone. */
const TIME = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/i;
/** In 1973. A smaller number is a time in seconds, or a duration. */
const TIME_MS_MIN = 1e11;

/** Converts the options for the time of a message to milliseconds. @throws QuorateError `badField` */
export function messageTime({ delay, at }: TimeOptions): Record<"delayMs" | "atMs", number | undefined> {
  if ((delay as unknown) instanceof Date) throw errBadField("delay", "delay must be a duration: pass a Date as the option at");
  return { delayMs: optionalMs(delay, "delay"), atMs: parseTime(at) };
}

/** @returns milliseconds since 1970; undefined if there is no time, as in an empty form field */
function parseTime(at: unknown): number | undefined {
  if (!at && !Number.isNaN(at)) return undefined;
  // The times of date libraries, and a `Date` from another realm, have this method too.
  const plain = at instanceof Date ? at : ((at as { toJSON?(): unknown }).toJSON?.() ?? at);
  const ms = plain instanceof Date || (typeof plain === "number" && plain >= TIME_MS_MIN) ? new Date(plain).getTime() : parseText(plain);
  if (!Number.isNaN(ms)) return ms;
  const shown = typeof at === "string" ? JSON.stringify(at) : String(at);
  throw errBadField("at", `at must be a valid Date, text such as "2030-01-31T09:00:00Z", or milliseconds since 1970; it is ${shown}`);
}

function parseText(text: unknown): number {
  const [time, day] = TIME.exec(typeof text === "string" ? text : "") ?? [];
  // `Date` would turn the 30th of February into a day in March.
  const isDay = day !== undefined && new Date(day).toJSON()?.startsWith(day);
  return isDay ? Date.parse(time!.toUpperCase().replace(" ", "T")) : Number.NaN;
}
