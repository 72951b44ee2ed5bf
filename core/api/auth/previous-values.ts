/**
 * A put that returns the previous value is also a read. As in etcd 3.4, the state machine does not require read permission for such a put
 * inside a transaction, and its checks can never change (before-proposing.ts). So the permission is checked here.
 */
import { EMPTY } from "../../bytes/bytes.ts";
import type { Operation, RangeRequest, TxnRequest } from "../../store/command.ts";
import type { StoreView } from "../../store/store-view.ts";

/** A range request that only checks whether the range may be read. */
export const NOTHING_OF: Omit<RangeRequest, "key" | "end"> = {
  revision: 0,
  limit: 1,
  sortTarget: "key",
  sortOrder: "none",
  keysOnly: true,
  countOnly: true,
  minModRevision: 0,
  maxModRevision: 0,
  minCreateRevision: 0,
  maxCreateRevision: 0,
};

/**
 * Requires read permission for the previous values that a transaction's puts return.
 * @param store the caller's view of the store
 * @throws QuorateError permissionDenied
 */
export function checkPrevious(store: StoreView, { success, failure }: Pick<TxnRequest, "success" | "failure">): void {
  for (const operation of success) checkOperation(store, operation);
  for (const operation of failure) checkOperation(store, operation);
}

function checkOperation(store: StoreView, operation: Operation): void {
  if (operation.op === "txn") checkPrevious(store, operation);
  else if (operation.op === "put" && operation.prevKv) store.range({ ...NOTHING_OF, key: operation.key, end: EMPTY });
}
