/**
 * Detects durations that were probably meant as seconds. A number without a unit means milliseconds, and released programs depend on that,
 * so it can only be reported.
 */

/** The response header with the warning. */
export const WARNING_HEADER = "quorate-warning";

/** The smallest plausible value of each field that is checked, in milliseconds. */
export const PLAUSIBLE_MS = {
  ttl: 1_000,
  per: 1_000,
  every: 1_000,
  visibility: 1_000,
  retention: 1_000,
  keep: 1_000,
  maxAge: 1_000,
  interval: 1_000,
  tolerance: 1_000,
  timeout: 100,
  delay: 100,
  deadline: 100,
  "backoff.min": 100,
  "backoff.max": 100,
  wait: 100,
  for: 100,
  stableFor: 100,
  drain: 100,
  drainFor: 100,
} as const;

export type DurationField = keyof typeof PLAUSIBLE_MS;

/** Fields in which a few hundred milliseconds are usual, so that 300 does not look like five minutes. */
const OFTEN_SHORT: readonly DurationField[] = ["backoff.min", "wait", "for", "stableFor", "drain", "drainFor"];

/** Returns a warning, which begins with the field's name, if the value has no unit and is implausible as milliseconds. */
export function unitWarning(field: DurationField, value: unknown): string | undefined {
  const ms = typeof value === "string" || typeof value === "number" ? Number(value) : 0;
  // Up to a week of seconds in steps of five minutes (1800, 3600, 86400), unless it is a round number of milliseconds as well.
  const looksLikeSeconds = ms <= 604_800 && ms % 300 === 0 && ms % 500 !== 0;
  const isImplausible = ms < PLAUSIBLE_MS[field] || (looksLikeSeconds && !OFTEN_SHORT.includes(field));
  if (!(ms > 0 && isImplausible)) return undefined;
  return `${field} ${ms} has no unit, so it means ${ms} milliseconds. Write "${ms}s" for seconds, or "${ms}ms".`;
}
