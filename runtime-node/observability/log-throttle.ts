/** Rate-limits log entries for events that clients can cause at will, so that they cannot fill the log. */
import { BoundedMap } from "../../core/bounded-map.ts";

/** Number of keys to remember. The least recently logged one is dropped first. */
const KEYS_MAX = 1_000;

/**
 * Returns a function that logs at most one event per interval and key. By default that is one event a minute in total.
 * @param log `count` is the number of events with this key since its last entry, including this one
 */
export function throttleLog<Event = string>(
  log: (event: Event, count: number) => void,
  monotonicMs: () => number,
  { intervalMs = 60_000, keyOf }: { readonly intervalMs?: number; readonly keyOf?: (event: Event) => string } = {},
): (event: Event) => void {
  const keys = new BoundedMap<string | undefined, { readonly loggedMs: number; suppressed: number }>(KEYS_MAX);
  return (event) => {
    const [key, nowMs] = [keyOf?.(event), monotonicMs()];
    const last = keys.get(key);
    if (last !== undefined && nowMs - last.loggedMs < intervalMs) return void last.suppressed++;
    keys.set(key, { loggedMs: nowMs, suppressed: 0 });
    log(event, 1 + (last?.suppressed ?? 0));
  };
}

/** A refused connection. */
export interface Refusal {
  /** The address, without the port. */
  readonly remote: string;
  readonly reason: string;
}

/** Logs refused connections once per second and address. `leftOut` is the number of suppressed entries. */
export const throttleRefusals = (
  log: (refusal: Refusal & { readonly leftOut?: number }) => void,
  monotonicMs: () => number,
): ((refusal: Refusal) => void) =>
  throttleLog<Refusal>((refusal, count) => log(count === 1 ? refusal : { ...refusal, leftOut: count - 1 }), monotonicMs, {
    intervalMs: 1_000,
    keyOf: ({ remote }) => remote,
  });
