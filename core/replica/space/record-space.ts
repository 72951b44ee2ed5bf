/**
 * The share of the quota for dedup records (core/recipes/dedup.ts). They stay for a day whatever is deleted, so without a limit a busy queue
 * would leave no space for locks. The records of consumers (core/recipes/queues/queue-records.ts) count too, and are left out at the limit.
 *
 * The member that receives a request decides, so log entries mean the same to members of all releases. Requests that are in flight together
 * can exceed the share slightly.
 */
import { QuorateError, errNoSpace } from "../../errors.ts";
import type { Store } from "../../recipes/client-port.ts";
import type { DedupLayout } from "../../recipes/dedup-parts.ts";
import { DEDUP_PREFIX } from "../../recipes/dedup.ts";
import { foundAt, isAt, keysUnder, oneKey, txnOf } from "../../recipes/requests.ts";
import type { SizeEstimate } from "../../store/mvcc/size-estimate.ts";
import type { StoreView } from "../../store/store-view.ts";

/** The fraction of the quota beyond which new idempotency keys are refused. */
export const RECORDS_QUOTA_PART = 0.5;
/** The fraction of that limit from which the log, the incident report and the alert `QuorateIdempotencyKeysHigh` warn. */
export const RECORDS_WARNING_PART = 0.8;
/** The size is estimated again when this fraction of the records may have changed. */
const STALE_PART = 1 / 256;

interface Measured extends SizeEstimate {
  readonly revision: number;
  readonly keyCount: number;
}

const measured = new WeakMap<StoreView, Measured>();

/** The estimated size of the dedup records of a store. */
export function recordBytes(store: StoreView): number {
  const { revision } = store;
  const keyCount = store.keyCount();
  const last = measured.get(store);
  // Each new record has a revision of its own, but those of an hour expire together.
  const changesSince = (then: Measured): number => Math.max(Math.abs(revision - then.revision), then.keyCount - keyCount);
  if (last !== undefined && changesSince(last) <= last.keys * STALE_PART) return last.bytes;
  const size = store.estimateSize(keysUnder(DEDUP_PREFIX));
  measured.set(store, { ...size, revision, keyCount });
  return size.bytes;
}

/** The limit for `recordBytes`. */
export function recordBytesMax(store: StoreView): number {
  return Math.floor((store.clusterQuotaBytes?.() ?? Infinity) * RECORDS_QUOTA_PART);
}

/** Compares the records of a store with their limit. Reads nothing while the whole store is smaller than the size that warns. */
export function judgeRecords(store: StoreView): "ok" | "near" | "full" {
  const max = recordBytesMax(store);
  const warnsAt = max * RECORDS_WARNING_PART;
  if (store.sizeInUseBytes() <= warnsAt) return "ok";
  const bytes = recordBytes(store);
  if (bytes >= max) return "full";
  return bytes >= warnsAt ? "near" : "ok";
}

/**
 * Returns a layout that serves repeats, and refuses new keys.
 * @param bytesMax the limit, for the message
 */
export function withoutNewRecords(layout: DedupLayout, store: Store, bytesMax: number): DedupLayout {
  return (key, partsAt, operation) =>
    layout(key, partsAt, async (parts) => {
      // The write never happens. It sends the lookup through the log, behind a first delivery that is not committed yet.
      const neverTrue = isAt("version", oneKey(key), -1);
      const result = await store.txn(txnOf([...parts.compare, neverTrue], parts.record(), parts.reads));
      const isRepeat = parts.recorded(foundAt(result, 0)) !== undefined;
      if (!isRepeat) throw errRecordsFull(bytesMax);
      return operation(parts);
    });
}

/** Has the reason of a full store, which the programs of all releases know. */
function errRecordsFull(bytesMax: number): QuorateError {
  const { code, reason } = errNoSpace();
  const message =
    `quorate: no space for a new idempotency key: those of the last day take half of the quota (${bytesMax} bytes). ` +
    "Repeats and calls without a key still work. Wait until older keys expire, or raise the quota";
  return new QuorateError(code, reason, message, { limit: "idempotencyKeys", bytesMax });
}
