/** Runs a read-only transaction in time slices, if its ranges return few keys but scan too many for one step. */
import type { AsOf } from "../recipes/client-port.ts";
import type { KeyValue, Operation, OperationResult, TxnRequest, TxnResult } from "../store/command.ts";
import type { LongRange } from "../store/mvcc/long-range.ts";
import type { LongTxn } from "../store/mvcc/transaction.ts";
import type { StoreView } from "../store/store-view.ts";

/** A range with a higher limit counts as unlimited. */
const LIMIT_MAX = 1_000;

/** Number of ranges that may return many keys, in the branches that have more of them. */
export function unlimitedRanges({ success, failure }: TxnRequest): number {
  const count = (operation: Operation): number => {
    if (operation.op === "txn") return unlimitedRanges(operation);
    if (operation.op !== "range" || operation.end === "" || operation.countOnly) return 0;
    return Number(operation.limit <= 0 || operation.limit > LIMIT_MAX);
  };
  return Math.max(...[success, failure].map((branch) => branch.reduce((sum, operation) => sum + count(operation), 0)));
}

const rangesOf = ({ responses }: LongTxn): LongRange[] => responses.flatMap((one) => (one.op === "longTxn" ? rangesOf(one) : [one.range]));

/** @throws QuorateError those of `openTxn`, and the reason of the signal */
export async function searchInSlices(
  store: StoreView,
  request: TxnRequest,
  pause: () => Promise<void>,
  signal: AbortSignal | undefined,
): Promise<TxnResult & AsOf> {
  const { revision } = store;
  const opened = store.openTxn(request);
  if (opened.op !== "longTxn") return { ...opened, revision };
  const yieldOrAbort = async (): Promise<void> => {
    await pause();
    signal?.throwIfAborted();
  };
  const keysOf = async (range: LongRange): Promise<KeyValue[]> => {
    const kvs: KeyValue[] = [];
    for (const _ of range.prepare(() => 0)) await yieldOrAbort();
    for (const slice of range.slices()) {
      kvs.push(...slice);
      await yieldOrAbort();
    }
    return kvs;
  };
  const resultOf = async ({ succeeded, responses: open }: LongTxn): Promise<TxnResult> => {
    const responses: OperationResult[] = [];
    for (const one of open) {
      if (one.op === "longTxn") responses.push({ ...(await resultOf(one)), revision: 0 });
      else responses.push({ op: "range", kvs: await keysOf(one.range), more: one.range.more, count: one.range.count, revision });
    }
    return { op: "txn", succeeded, responses };
  };
  try {
    return { ...(await resultOf(opened)), revision };
  } finally {
    for (const range of rangesOf(opened)) range.release();
  }
}
