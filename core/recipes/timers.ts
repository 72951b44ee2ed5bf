/** Timers that can be cancelled. Most never fire, so one that needs neither a promise nor a signal saves much of the cost of a call. */
import type { Host } from "./client-port.ts";
import { abortQuietly } from "./when-aborted.ts";

/** Calls `task` after a time. @returns a function that cancels that */
export type Timer = (ms: number, task: () => void) => () => void;

/** What can start a timer, such as a `Host`. */
export type TimerSource = Pick<Host, "sleep" | "timer"> | { readonly timer: Timer };

/** Calls `task` after a time. @returns a function that cancels that */
export function startTimer(source: TimerSource, ms: number, task: () => void): () => void {
  if (source.timer) return source.timer(ms, task);
  const cancellation = new AbortController();
  const { signal } = cancellation;
  // It rejects only if it is cancelled, which can also happen just after it has resolved.
  (source as Pick<Host, "sleep">).sleep(ms, signal).then(
    () => signal.aborted || task(),
    () => {},
  );
  return () => abortQuietly(cancellation);
}
