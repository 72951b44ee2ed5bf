/** Subscribes to an optional abort signal that may already have fired. */

/** Calls `listener` when the signal fires, or at once if it has. @returns a function that unsubscribes */
export function whenAborted(signal: AbortSignal | undefined, listener: () => void): () => void {
  // Not removed through the listener's `signal` option: Node would retain memory for each until the next major GC.
  signal?.addEventListener("abort", listener);
  if (signal?.aborted) listener();
  return () => signal?.removeEventListener("abort", listener);
}
