/**
 * Short-lived records by which a queue recognizes repeated requests of consumers. They are stored beside those of dedup.ts, so that they wake
 * no consumer. Consuming must work without them: a role may cover only the keys of the queue, and leases or the space for records may be
 * used up.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { isReason } from "../../errors.ts";
import type { TxnRequest, TxnResult } from "../../store/command.ts";
import type { AsOf, CallOptions, Host, RecipeContext } from "../client-port.ts";
import { prefixOf } from "../names.ts";
import { createdAt, putOp, txnOf } from "../requests.ts";
import { sharedLeaseFor, withSharedLease } from "../session/shared-lease.ts";

/** The host of a member. */
export interface HostWithRecordLimit extends Host {
  /** Whether dedup records have reached their share of the quota. */
  readonly areRecordsFull?: () => boolean;
}

export interface QueueRecord {
  readonly key: Bytes;
  readonly value: Bytes;
}

/** Returns the key of a record of this queue. */
export function recordKey(name: string, rest: string): Bytes {
  return (prefixOf("dedup/queues", name) + rest) as Bytes;
}

/** Sends a transaction that also creates records, and fails if one of them exists. It is sent without them if they are refused. */
export async function txnWithRecords(
  context: RecipeContext,
  request: TxnRequest,
  { records, keepMs, signal }: CallOptions & { readonly records: readonly QueueRecord[]; readonly keepMs: number },
): Promise<TxnResult & AsOf> {
  const { store } = context;
  const host: HostWithRecordLimit = context.host;
  if (records.length === 0 || host.areRecordsFull?.() === true) return store.txn(request, { signal });
  const compare = [...request.compare, ...records.map(({ key }) => createdAt(key, 0))];
  const send = (lease: string): Promise<TxnResult & AsOf> => {
    const puts = records.map(({ key, value }) => putOp(key, value, lease));
    return store.txn(txnOf(compare, [...request.success, ...puts], request.failure), { signal });
  };
  try {
    return await withSharedLease(context, sharedLeaseFor(keepMs), send, { signal });
  } catch (error) {
    if (!isReason(error, "permissionDenied") && !isReason(error, "tooManyLeases")) throw error;
    return store.txn(request, { signal });
  }
}
