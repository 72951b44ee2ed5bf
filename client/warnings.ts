/** Reports likely mistakes in the log. */
import { type Duration, milliseconds } from "../core/recipes/durations.ts";
import { type DurationField, unitWarning } from "../core/recipes/unit-warning.ts";
import { refuseUnknown } from "../core/recipes/unknown-options.ts";
import { log } from "./log.ts";

/** Shared by all clients, because edge functions create one for each request. */
const warnedFields = new Set<string>();

/** Prints the first warning about each `field`, which by default is the warning's first word. */
export function warnOnce(warning: string | undefined, field: string | undefined = warning?.split(" ")[0]): void {
  if (!field || warnedFields.has(field)) return;
  warnedFields.add(field);
  log("warn", `${warning}`);
}

/** `refuseUnknown` for a call that takes its options apart. @param ignored what is left without the known ones */
export function warnIgnored(call: string, ignored: object): void {
  refuseUnknown(call, ignored, []);
}

/** Like `milliseconds`, for an option that the user has written. Warns if it was probably meant as seconds. */
export function parseDurationOption(duration: Duration, field: DurationField): number {
  warnOnce(unitWarning(field, duration));
  return milliseconds(duration, field);
}

/** Formats milliseconds for a request. The unit is added only where the server would warn, because idempotency keys cover the spelling. */
export function formatDuration(ms: number | undefined, field: DurationField): Duration | undefined {
  return unitWarning(field, ms) ? `${ms}ms` : ms;
}
