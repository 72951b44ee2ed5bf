/** Writes a value only if the key has not changed since it was read. */
import type { Bytes } from "../bytes/bytes.ts";
import type { KeyValue, Operation } from "../store/command.ts";
import type { CallOptions, RecipeContext } from "./client-port.ts";
import { type DedupRequest, once } from "./dedup.ts";
import { commit } from "./retry.ts";
import { foundAt, modifiedAt, oneKey, putOp, rangeOp, txnOf } from "./requests.ts";

export interface PutAtOptions extends CallOptions {
  /** Revision of the key's last change; 0: it does not exist; undefined: write in any case. */
  readonly ifRevision: number | undefined;
  /** Operations to carry out first, in the same transaction. */
  readonly before?: readonly Operation[];
}

export type PutAt = { readonly done: true; readonly revision: number } | { readonly done: false; readonly now: KeyValue | undefined };

/**
 * Retries automatically, and uses a dedup record to write only once. If several clients write the same value under the same condition, only
 * one succeeds, and a late attempt does not undo newer changes. If no other client writes the same value, `putOwnAt` does the same without
 * a record.
 */
export async function putAt(
  context: RecipeContext,
  of: Pick<DedupRequest, "kind" | "name">,
  key: Bytes,
  value: Bytes,
  { ifRevision, before = [], signal }: PutAtOptions,
): Promise<PutAt> {
  const condition = ifRevision === undefined ? [] : [modifiedAt(key, ifRevision)];
  const mine = context.host.randomBytes(12).join("-");
  return once(context, { ...of, key: mine, request: [] }, async (parts): Promise<PutAt> => {
    const writes = [...before, putOp(key, value), ...parts.record()];
    const request = txnOf([...condition, ...parts.compare], writes, [rangeOp(oneKey(key)), ...parts.reads]);
    const result = await commit(context, request, { signal });
    if (result.succeeded) return { done: true, revision: result.revision };
    const recorded = parts.recorded(foundAt(result, 1));
    return recorded === undefined ? { done: false, now: foundAt(result, 0)[0] } : { done: true, revision: recorded.revision };
  });
}

/** Like `putAt`, for a value that no other client writes. The value itself serves as the dedup record until it is overwritten. */
export async function putOwnAt(
  context: RecipeContext,
  key: Bytes,
  value: Bytes,
  ifRevision: number,
  { signal }: CallOptions,
): Promise<PutAt> {
  const request = txnOf([modifiedAt(key, ifRevision)], [putOp(key, value)], [rangeOp(oneKey(key))]);
  const result = await commit(context, request, { signal });
  if (result.succeeded) return { done: true, revision: result.revision };
  const [now] = foundAt(result, 0);
  return now?.value === value ? { done: true, revision: now.modRevision } : { done: false, now };
}
