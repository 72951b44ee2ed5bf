/**
 * Whether a write happened can be unknown: the connection or the leader was lost while it was in progress. It may have happened, may still
 * happen, or may never happen. Repeat the write if that is safe; otherwise look at the current state.
 */
import { type QuorateError, isQuorateError, isReason } from "../core/errors.ts";
import { isUnknown } from "../core/recipes/retry.ts";

export { isUnknown };

/** Outcome of a write. `unknown`: it may have happened, or may still happen. */
export type Outcome<T> =
  | { kind: "done"; value: T }
  /** Nothing was changed. */
  | { kind: "failed"; error: QuorateError }
  | { kind: "unknown"; error: QuorateError };

/** Returns the outcome of a write as a value. @throws errors other than `QuorateError`: a signal's reason, or a bug */
export async function outcomeOf<T>(write: Promise<T>): Promise<Outcome<T>> {
  try {
    return { kind: "done", value: await write };
  } catch (error) {
    // The signal of a lost hold aborts a write with `sessionLost`, also after it was sent.
    if (isUnknown(error) || isReason(error, "sessionLost")) return { kind: "unknown", error };
    if (isQuorateError(error)) return { kind: "failed", error };
    throw error;
  }
}
