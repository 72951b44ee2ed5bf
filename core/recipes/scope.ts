/** Cancellation scopes, which combine several abort signals and a timeout. */
import { QuorateError, isReason } from "../errors.ts";
import { isError } from "../is-error.ts";
import { type TimerSource, startTimer } from "./timers.ts";
import { whenAborted } from "./when-aborted.ts";

export interface Scope {
  readonly signal: AbortSignal;
  /** Whether the signal fired because of the timeout. */
  readonly timedOut: () => boolean;
  /** Ends the scope, removes its listeners, and fires its signal. This or `finish` must always be called. */
  close(): void;
  /** Like `close`, without the cost of firing the signal. Only for a scope in which no work is left. */
  finish(): void;
}

const errWaitOver = (): QuorateError => new QuorateError("deadlineExceeded", "waitOver", "timed out");

/**
 * The reason of a signal that only stops timers and requests that are no longer needed. It is shared, because every successful call ends
 * that way, and a new error would collect a stack trace.
 */
const NO_LONGER_NEEDED: QuorateError = /* @__PURE__ */ errWaitOver();

/** Whether a signal has fired because its time was over: that of a scope, or of `AbortSignal.timeout`. */
export function isTimeout(reason: unknown): boolean {
  if (isReason(reason, "waitOver")) return reason !== NO_LONGER_NEEDED;
  return isError(reason) && reason.name === "TimeoutError";
}

/** @param waitMs undefined: no time limit */
export function openScope(host: TimerSource, signals: readonly (AbortSignal | undefined)[], waitMs?: number): Scope {
  const all = new AbortController();
  const { signal: over } = all;
  let timedOut = false;
  let cancelTimer: (() => void) | undefined;
  const unlink: (() => void)[] = [];
  const finish = (): void => {
    cancelTimer?.();
    for (const one of unlink) one();
  };
  const abort = (reason: unknown): void => {
    finish();
    all.abort(reason);
  };
  const close = (): void => abort(NO_LONGER_NEEDED);
  const expire = (): void => {
    timedOut = !over.aborted;
    if (timedOut) abort(errWaitOver());
  };
  for (const signal of signals) if (signal) unlink.push(whenAborted(signal, () => abort(signal.reason)));
  if (waitMs !== undefined && !over.aborted) cancelTimer = startTimer(host, waitMs, expire);
  return { signal: over, timedOut: () => timedOut, close, finish };
}

/** Rejects as soon as the signal fires. The work continues, because other callers may share it. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return work;
  return new Promise((resolve, reject) => {
    const unlink = whenAborted(signal, () => reject(signal.reason as Error));
    work.finally(unlink).then(resolve, reject);
  });
}

/**
 * Runs work with a signal that fires when one of the given signals does, or on timeout.
 * @param timeoutMs undefined: no timeout
 * @param late returns the result, or throws the error, if the work has failed because of the timeout. Default: the error of the work
 */
export async function within<T>(
  host: TimerSource,
  signals: readonly (AbortSignal | undefined)[],
  timeoutMs: number | undefined,
  work: (signal: AbortSignal) => Promise<T>,
  late?: () => T,
): Promise<T> {
  const scope = openScope(host, signals, timeoutMs);
  try {
    return await work(scope.signal);
  } catch (error) {
    if (late && scope.timedOut()) return late();
    throw error;
  } finally {
    scope.close();
  }
}
