/**
 * A put that returns the previous value is also a read. As in etcd 3.4, the state machine does not require read permission for such a put
 * inside a transaction, and its checks can never change (before-proposing.ts). So the permission is checked here.
 */
import { EMPTY } from "../bytes/bytes.ts";
import { readOf } from "../recipes/requests.ts";
import type { KeyRange, Operation, RangeRequest, TxnRequest } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";

/** A range request that only checks whether the range may be read. */
export const accessProbe = (range: KeyRange): RangeRequest => readOf(range, { limit: 1, keysOnly: true, countOnly: true });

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
  else if (operation.op === "put" && operation.prevKv) store.range(accessProbe({ key: operation.key, end: EMPTY }));
}
