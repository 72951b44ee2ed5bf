/** Writes a value only if the key has not changed since it was read. */
import type { Bytes } from "../bytes/bytes.ts";
import { isQuorateError } from "../errors.ts";
import type { Compare, KeyValue, Operation, TxnRequest, TxnResult } from "../store/command.ts";
import type { AsOf, CallOptions, OnceOptions, RecipeContext } from "./client-port.ts";
import { commit } from "./retry.ts";
import { foundAt, modifiedAt, oneKey, putOp, rangeOp, recordOps, txnOf } from "./requests.ts";

export interface PutAtOptions extends CallOptions {
  /** Revision of the key's last change; 0: it does not exist; undefined: write in any case. */
  readonly ifRevision: number | undefined;
  /** Further conditions. */
  readonly compare?: readonly Compare[];
  /** Operations to carry out first, in the same transaction. */
  readonly before?: readonly Operation[];
}

export type PutAt = { readonly done: true; readonly revision: number } | { readonly done: false; readonly now: KeyValue | undefined };

/** Whether a write was refused for now, so that a retry is safe. */
function isNotApplied(error: unknown): boolean {
  return isQuorateError(error) && (error.reason === "noLeader" || error.reason === "tooManyRequests");
}

/** Runs a transaction that must not take effect twice. Retries an unknown outcome only if a dedup or request record prevents that. */
export function commitOnce(
  context: RecipeContext,
  request: TxnRequest,
  { idempotencyKey, signal }: OnceOptions,
): Promise<TxnResult & AsOf> {
  const isRecorded = (idempotencyKey ?? context.recorder) !== undefined;
  return commit(context, request, isRecorded ? { signal } : { signal, shouldRetry: isNotApplied });
}

/**
 * Writes only once. If several clients write the same value under the same condition, only one succeeds, and a late retry does not undo
 * newer changes.
 */
export async function putAt(
  context: RecipeContext,
  key: Bytes,
  value: Bytes,
  { ifRevision, compare = [], before = [], signal }: PutAtOptions,
): Promise<PutAt> {
  const condition = ifRevision === undefined ? compare : [modifiedAt(key, ifRevision), ...compare];
  const request = txnOf(condition, [...before, putOp(key, value), ...recordOps(context)], [rangeOp(oneKey(key))]);
  const result = await commitOnce(context, request, { signal });
  return result.succeeded ? { done: true, revision: result.revision } : { done: false, now: foundAt(result, 0)[0] };
}

/** Like `putAt`, for a value that no other client writes. The value itself serves as the dedup record until it is overwritten. */
export async function putOwnAt(
  context: RecipeContext,
  key: Bytes,
  value: Bytes,
  ifRevision: number,
  { signal }: CallOptions,
): Promise<PutAt> {
  const request = txnOf([modifiedAt(key, ifRevision)], [putOp(key, value), ...recordOps(context)], [rangeOp(oneKey(key))]);
  const result = await commit(context, request, { signal });
  if (result.succeeded) return { done: true, revision: result.revision };
  const [now] = foundAt(result, 0);
  return now?.value === value ? { done: true, revision: now.modRevision } : { done: false, now };
}
