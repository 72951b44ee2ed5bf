/** Small helpers for abort signals. */

/** Calls `listener` when the signal fires, or at once if it has. @returns a function that unsubscribes */
export function whenAborted(signal: AbortSignal | undefined, listener: () => void): () => void {
  // Not removed through the listener's `signal` option: Node would retain memory for each until the next major GC.
  signal?.addEventListener("abort", listener);
  if (signal?.aborted) listener();
  return () => signal?.removeEventListener("abort", listener);
}

let sharedReason: unknown;

/** Like `abort()`, for the normal end of some work. All calls share one `AbortError`, because each new one collects a stack trace. */
export function abortQuietly(controller: AbortController): void {
  if (controller.signal.aborted) return;
  controller.abort(sharedReason);
  sharedReason ??= controller.signal.reason;
}
