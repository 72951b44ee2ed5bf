/**
 * A serializable read asks for the newest revision that its client has seen. A store that has lost its data does not have that, and would
 * refuse all such reads. A member says `behind` only after it has caught up with its leader, so one that lags does not cause this.
 */
import { type QuorateError, errFutureRevision, isReason } from "../../core/errors.ts";
import type { OperationStore } from "./wire.ts";

/** Lowers `seen` if an error shows that the store has lost a revision. @returns the error to throw, which then causes no retry */
export function forgetLostRevision(store: Pick<OperationStore, "seen">, error: QuorateError): QuorateError {
  const { revision, minRevision } = error.details;
  const wasSeen = typeof minRevision === "number" && minRevision <= store.seen;
  if (error.reason !== "behind" || !wasSeen || typeof revision !== "number") return error;
  store.seen = revision;
  return errFutureRevision({ revision: minRevision });
}

/** Sends a read, and once more if the store has lost the revision that it asked for. */
export async function repeatIfRevisionLost<T>(store: Pick<OperationStore, "seen">, read: () => Promise<T>): Promise<T> {
  const { seen } = store;
  try {
    return await read();
  } catch (error) {
    const isLost = store.seen < seen && (isReason(error, "futureRevision") || isReason(error, "behind"));
    if (!isLost) throw error;
    return read();
  }
}
