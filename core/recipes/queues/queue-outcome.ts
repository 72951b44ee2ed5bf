/**
 * The outcome of a receipt that is no longer valid, so that a retry gets the same response as the first request.
 *
 * Most receipts are acknowledged, by any kind of transaction, and that is not recorded. Every other outcome is, until an hour after the
 * receipt's deadline. Without a record the history decides. If that is compacted, a message that has left the queue was acknowledged.
 *
 *     /quorate/dedup/queues/<name>/receipt/<number of the message>@<revision of the receipt>   {"kind", "key"?, "visibilityMs"?}
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { isReason } from "../../errors.ts";
import type { KeyValue, Operation, TxnResult } from "../../store/command.ts";
import type { AsOf, CallOptions, RecipeContext } from "../client-port.ts";
import { STATE, deadlineSegment, heldIn, itemIn, queueKey, visiblePrefix } from "./queue-keys.ts";
import { recordKey, txnWithRecords } from "./queue-records.ts";
import { commit, isCompacted, readKeys, withRetries } from "../retry.ts";
import { foundAt, keysUnder, modifiedAt, oneKey, rangeOp, readOf, txnOf } from "../requests.ts";
import { objectIn } from "../stored.ts";
import { timestampMs } from "../timestamps.ts";

/** How long after its deadline the outcome of a receipt is known without the history. */
const RETENTION_MS = 3_600_000;

/** A parsed receipt: the key of a message in flight, and the revision at which it was written. */
export interface Receipt {
  readonly key: Bytes;
  readonly revision: number;
}

type Recorded =
  | { readonly kind: "expired" | "rejected" }
  | { readonly kind: "extended"; readonly key: Bytes; readonly visibilityMs?: number };

/** An outcome that is no longer known counts as `expired`. `extended` is also the new receipt. */
export type Outcome = { readonly kind: "acknowledged" | "expired" | "rejected" } | (Extract<Recorded, { kind: "extended" }> & Receipt);

/** Moves a message in flight and records why, unless it has been moved since it was read. */
export function endReceipt(
  context: RecipeContext,
  name: string,
  { key, modRevision: revision }: KeyValue,
  { operations, outcome, signal }: CallOptions & { readonly operations: readonly Operation[]; readonly outcome: Recorded },
): Promise<TxnResult & AsOf> {
  const records = [{ key: outcomeKey(name, { key, revision }), value: utf8Encode(JSON.stringify(outcome)) }];
  const keepMs = RETENTION_MS + Math.max(0, remainingMs(context, key));
  const request = txnOf([modifiedAt(key, revision)], operations);
  return withRetries(context, () => txnWithRecords(context, request, { records, keepMs, signal }), { signal });
}

/** Finds out what ended a receipt. The caller has seen that its key is gone or has changed. */
export async function outcomeOf(context: RecipeContext, name: string, receipt: Receipt, options: CallOptions): Promise<Outcome> {
  let retentionMs = RETENTION_MS;
  try {
    const [kv] = (await readKeys(context, readOf(oneKey(outcomeKey(name, receipt))), options)).kvs;
    if (kv !== undefined) return { ...(objectIn(kv.value) as Recorded), revision: kv.modRevision } as Outcome;
  } catch (error) {
    if (!isReason(error, "permissionDenied")) throw error;
    retentionMs = 0; // before its deadline a receipt cannot have expired, so that needs no record
  }
  try {
    return await outcomeInHistory(context, name, receipt, options);
  } catch (error) {
    if (!isCompacted(error)) throw error;
  }
  // A caller that may not write records leaves none, so the absence of a record is not enough.
  const isAcknowledged =
    remainingMs(context, receipt.key) + retentionMs > 0 && !(await findMessage(context, name, receipt.key, 0, options));
  return { kind: isAcknowledged ? "acknowledged" : "expired" };
}

/** @throws QuorateError `compacted` */
async function outcomeInHistory(
  context: RecipeContext,
  name: string,
  { key, revision: since }: Receipt,
  options: CallOptions,
): Promise<Outcome> {
  for await (const { events } of context.store.watch({ ...oneKey(key), startRevision: since + 1, signal: options.signal })) {
    const revision = events[0]?.kv.modRevision;
    if (revision === undefined) continue;
    const next = await findMessage(context, name, key, revision, options);
    if (next === undefined) return { kind: "acknowledged" };
    if (!next.startsWith(queueKey(name, STATE.inFlight))) return { kind: remainingMs(context, key) > 0 ? "rejected" : "expired" };
    const [kv] = (await readKeys(context, readOf(oneKey(next), { revision }), options)).kvs;
    return heldIn(kv!.value).held.backoff ? { kind: "rejected" } : { kind: "extended", key: next, revision };
  }
  options.signal?.throwIfAborted();
  return { kind: "expired" };
}

/** Returns the key of a message at a revision, or now if that is 0. @param former any key that it once had */
async function findMessage(
  context: RecipeContext,
  name: string,
  former: Bytes,
  revision: number,
  options: CallOptions,
): Promise<Bytes | undefined> {
  const { id } = itemIn(former)!;
  // In the keys of delayed and in-flight messages, a time comes before the number.
  const statePrefixes = [
    ...Array.from({ length: 10 }, (_, priority) => visiblePrefix(priority) + id),
    STATE.dead + id,
    STATE.delayed,
    STATE.inFlight,
  ];
  const reads = statePrefixes.map((statePrefix) => rangeOp(keysUnder(queueKey(name, statePrefix)), { keysOnly: true, revision }));
  const result = await commit(context, txnOf([], reads), options);
  return reads.flatMap((_, at) => foundAt(result, at)).find(({ key }) => itemIn(key)?.id === id)?.key;
}

function outcomeKey(name: string, { key, revision }: Receipt): Bytes {
  return recordKey(name, `receipt/${itemIn(key)!.id}@${revision}`);
}

/** Time until the deadline of a message in flight; negative after it, and 0 if the key has none. */
function remainingMs({ host }: RecipeContext, key: Bytes): number {
  return Number(deadlineSegment(key)) - timestampMs(host) || 0;
}
