/** Coordinates a write that acknowledges messages with the extensions of their visibility timeouts, which replace their receipts. */
import { unlessAborted } from "../../core/recipes/scope.ts";

/** A guard that may be a taken message. Holds and pushed messages are never extended by the client. */
export interface Extendable {
  readonly receipt?: string;
  /** See `Delivery.pauseExtensions`. */
  pauseExtensions?(isAcknowledged: Promise<boolean>): Promise<unknown>;
}

/** Learns of the writes that acknowledge a message. See message-writes.ts. */
export interface WriteObserver {
  /** @returns the promise to give to the handler */
  watch<T extends { readonly succeeded?: boolean }>(write: Promise<T>): Promise<T>;
}

/** By message, while its handler runs. */
export const writeObservers = new WeakMap<object, WriteObserver>();

/**
 * Runs a write while the receipts of the messages cannot change.
 * @param write must read the receipts when it is called. The messages count as acknowledged unless it throws or has `succeeded: false`
 */
export function acknowledgeWith<T extends { readonly revision: number; readonly succeeded?: boolean }>(
  guards: readonly (object | undefined)[],
  signal: AbortSignal | undefined,
  write: () => Promise<T>,
): Promise<T> {
  if (guards.length === 0) return write();
  let settle: (isAcknowledged: boolean) => void;
  const isAcknowledged = new Promise<boolean>((resolve) => (settle = resolve));
  // All in one step, and each only once, so that writes cannot wait for each other in a cycle.
  const paused = [...new Set(guards)].flatMap((guard: Extendable | undefined) => guard?.pauseExtensions?.(isAcknowledged) ?? []);
  // The caller gets the promise of `then`, so that a failure which nobody handles is still reported by the runtime.
  let written = (paused.length === 0 ? write() : unlessAborted(Promise.all(paused), signal).then(write)).then(
    (result) => {
      settle(result.succeeded ?? true);
      return result;
    },
    (error: unknown) => {
      settle(false);
      throw error;
    },
  );
  for (const guard of guards) written = writeObservers.get(guard!)?.watch(written) ?? written;
  return written;
}
