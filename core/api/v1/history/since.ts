/** Resolves a revision, a timestamp or a duration to a past state of the store. */
import { errBadField, errCompacted } from "../../../errors.ts";
import { isRealDay } from "../../../recipes/days.ts";
import { milliseconds, parseDuration } from "../../../recipes/durations.ts";
import type { StoreView } from "../../../store/store-view.ts";

/** A state of the store. */
export interface PastState {
  readonly revision: number;
  /** Whether earlier states are compacted, so that this one may be later than requested. */
  readonly isOldest: boolean;
}

/** A caller's "now" can be ahead of the store's clock, even on the same machine. A wrong time zone is off by much more. */
const CLOCK_SKEW_MS_MAX = 60_000;
const EXAMPLES = 'a revision, a duration such as "10m", or a time with its zone such as "2026-01-31T08:00:00Z"';
/** Describes a parameter that names a state. */
export const STATE = 'A revision, a duration such as "10m", or a time such as "2026-01-31T08:00:00Z".';

/**
 * Finds the state that a text names.
 * @param nowMs the time of the store @param field name for errors
 * @throws QuorateError `badField`; `compacted` for a revision that is no longer known
 */
export function stateAt(
  store: Pick<StoreView, "revision" | "compactedRevision" | "origin">,
  text: string,
  nowMs: number,
  field = "since",
): PastState {
  const compacted = Math.max(1, store.compactedRevision); // negative before the first compaction
  const given = text.trim();
  if (/^\d+$/.test(given)) {
    const revision = Number(given);
    if (revision < 1 || revision > store.revision)
      throw errBadField(field, `${field}: there is no revision ${given}; the latest one is ${store.revision}`);
    if (revision < compacted) throw errCompacted({ wanted: revision, compactRevision: compacted });
    return { revision, isOldest: false };
  }
  const time = timeOf(given, nowMs, field);
  // Binary search for the first revision after that time. Revision times never decrease.
  let [from, to] = [compacted + 1, store.revision + 1];
  while (from < to) {
    const middle = Math.floor((from + to) / 2);
    if (store.origin(middle).time > time) to = middle;
    else from = middle + 1;
  }
  return { revision: from - 1, isOldest: from - 1 === compacted && compacted > 1 };
}

/** @returns milliseconds since 1970 @throws QuorateError `badField` */
export function timeOf(text: string, nowMs: number, field: string): number {
  if (parseDuration(text) !== undefined) return nowMs - milliseconds(text, field);
  // Without a zone, the time would depend on where the member runs.
  // oxlint-disable-next-line no-restricted-globals -- it parses a text and reads no clock
  const time = /^\d{4}-\d\d-\d\dT.*(Z|[+-]\d\d:?\d\d)$/i.test(text) && isRealDay(text) ? Date.parse(text) : Number.NaN;
  if (Number.isNaN(time)) throw errBadField(field, `${field}: must be ${EXAMPLES}; it is ${JSON.stringify(text)}`);
  if (time > nowMs + CLOCK_SKEW_MS_MAX) throw errBadField(field, `${field}: ${text} is in the future`);
  return time;
}
