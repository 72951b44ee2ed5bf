/** Removes messages without delivering them. */
import type { Bytes } from "../../bytes/bytes.ts";
import { successor } from "../../bytes/bytes.ts";
import type { KeyValue, Operation } from "../../store/command.ts";
import type { CallOptions, RecipeContext } from "../client-port.ts";
import { segmentOf } from "../names.ts";
import { deleteOp, keysUnder, modifiedAt, oneKey, readOf, recordOps, txnOf } from "../requests.ts";
import { commit, readKeys } from "../retry.ts";
import { promoteAll } from "./queue-due.ts";
import { freed } from "./queue-flight.ts";
import { PART, STATE, heldIn, itemIn, queueKey } from "./queue-keys.ts";

const PAGE_KEYS = 1_000;

/**
 * Deletes a message that is delayed, or waits for a retry. No consumer gets it afterwards.
 * @returns the key that it had; undefined if there is no such message, for example because it has been delivered
 */
export async function cancelDelayed(
  context: RecipeContext,
  name: string,
  id: string,
  { signal }: CallOptions = {},
): Promise<Bytes | undefined> {
  const remove = async ({ key, modRevision }: KeyValue, operations: readonly Operation[]): Promise<Bytes | undefined> => {
    const { succeeded } = await commit(context, txnOf([modifiedAt(key, modRevision)], [...operations, ...recordOps(context)]), { signal });
    return succeeded ? key : undefined;
  };
  const delayed = await find(context, name, { statePrefix: STATE.delayed, id, signal });
  if (delayed !== undefined) return remove(delayed, [deleteOp(oneKey(delayed.key))]);
  // A message of a group waits for its retry among those in flight.
  const found = await find(context, name, { statePrefix: STATE.inFlight, id, signal });
  const kv = found && (await readKeys(context, readOf(oneKey(found.key)), { signal })).kvs[0];
  return kv !== undefined && heldIn(kv.value).held.backoff === true ? remove(kv, freed(name, kv.key)) : undefined;
}

/**
 * Deletes one dead letter.
 * @returns false if there is none with this ID
 */
export async function deleteDead(context: RecipeContext, name: string, id: string, { signal }: CallOptions = {}): Promise<boolean> {
  const search = { statePrefix: STATE.dead + segmentOf(id, "id"), id, signal };
  // A message whose last delivery has timed out is listed as dead before it is moved.
  const kv = (await find(context, name, search)) ?? (await promoteAll(context, name, { signal }).then(() => find(context, name, search)));
  if (kv === undefined) return false;
  const request = txnOf([modifiedAt(kv.key, kv.modRevision)], [deleteOp(oneKey(kv.key)), ...recordOps(context)]);
  return (await commit(context, request, { signal })).succeeded;
}

/** Deletes the messages in all states, and unblocks their groups. The settings, the condition and the target stay. */
export async function purgeMessages(context: RecipeContext, name: string, { signal }: CallOptions = {}): Promise<void> {
  const deletions = [...Object.values(STATE), PART.groups].map((statePrefix) => deleteOp(keysUnder(queueKey(name, statePrefix))));
  // Not retried: a second attempt could delete messages that were added after the first.
  await context.store.txn(txnOf([], [...deletions, ...recordOps(context)]), { signal });
}

/** Searches by ID, because the keys of most states are ordered by time. */
async function find(
  context: RecipeContext,
  name: string,
  { statePrefix, id, signal }: CallOptions & { readonly statePrefix: string; readonly id: string },
): Promise<KeyValue | undefined> {
  for (let rest = keysUnder(queueKey(name, statePrefix)); ;) {
    const { kvs, more } = await readKeys(context, readOf(rest, { limit: PAGE_KEYS, keysOnly: true, skipCount: true }), { signal });
    const found = kvs.find(({ key }) => key.includes(id) && itemIn(key)?.id === id);
    if (found !== undefined || !more) return found;
    rest = { ...rest, key: successor(kvs.at(-1)!.key) };
  }
}
