/**
 * Deletes a queue, topic, semaphore or rate limit: all keys under its name, in one transaction. It only deletes, so a full store accepts it.
 *
 * The name can be used again at once. Message IDs, receipts, event numbers and fences are revisions of the store, so none of them repeats.
 * Dedup records (dedup.ts) are left to expire: without them, a late retry of an earlier request would take effect a second time.
 */
import type { Bytes } from "../bytes/bytes.ts";
import { errHeld } from "../errors.ts";
import type { Compare, KeyRange, TxnResult } from "../store/command.ts";
import type { AsOf, CallOptions, RecipeContext } from "./client-port.ts";
import { prefixOf } from "./names.ts";
import { deleteOp, isAt, keysUnder, recordOps, txnOf } from "./requests.ts";
import { commit, isTransient, isUnknown } from "./retry.ts";

export interface DeleteSemaphoreOptions extends CallOptions {
  /** Delete it even if it is in use. Holders and waiting clients then get `sessionLost`. */
  force?: boolean | undefined;
}

/** Deletes a queue with its messages in all states, its settings and its condition. */
export function deleteQueue(context: RecipeContext, name: string, options: CallOptions = {}): Promise<void> {
  return deleteNamed(context, "queues", name, options);
}

/** Deletes a topic with its events, cursors and retention. */
export function deleteTopic(context: RecipeContext, name: string, options: CallOptions = {}): Promise<void> {
  return deleteNamed(context, "topics", name, options);
}

/** Deletes the rule of a rate limit, and what all its subjects have taken. */
export function deleteLimit(context: RecipeContext, name: string, options: CallOptions = {}): Promise<void> {
  return deleteNamed(context, "limits", name, options);
}

/**
 * Deletes a semaphore with its limit. One that is in use needs `force`, because its holders may still be working when the next ones are
 * admitted. Their leases are not revoked, since other keys may share them.
 * @throws QuorateError `held` if it has holders or waiting clients
 */
export async function deleteSemaphore(context: RecipeContext, name: string, options: DeleteSemaphoreOptions = {}): Promise<void> {
  const prefix = prefixOf("sem", name);
  const isUnused = isAt("create", keysUnder(`${prefix}h/` as Bytes), 0);
  const { succeeded } = await deleteOnce(context, keysUnder(prefix), options, options.force ? [] : [isUnused]);
  if (!succeeded) throw errHeld(`the semaphore ${JSON.stringify(name)}`);
}

async function deleteNamed(context: RecipeContext, kind: string, name: string, options: CallOptions): Promise<void> {
  await deleteOnce(context, keysUnder(prefixOf(kind, name)), options);
}

/** Deletes keys. An unknown outcome is retried only if the request is recorded: a second deletion would include what was written since. */
function deleteOnce(
  context: RecipeContext,
  keys: KeyRange,
  { signal }: CallOptions,
  compare: readonly Compare[] = [],
): Promise<TxnResult & AsOf> {
  const records = recordOps(context);
  const shouldRetry = (error: unknown): boolean => isTransient(error) && (records.length > 0 || !isUnknown(error));
  return commit(context, txnOf(compare, [deleteOp(keys), ...records]), { signal, shouldRetry });
}
