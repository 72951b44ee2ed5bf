/** Removes a message before it is due. */
import { successor } from "../../bytes/bytes.ts";
import type { KeyValue, Operation } from "../../store/command.ts";
import type { CallOptions, RecipeContext } from "../client-port.ts";
import { deleteOp, keysUnder, modifiedAt, oneKey, readOf, recordOps, txnOf } from "../requests.ts";
import { commit, readKeys } from "../retry.ts";
import { freed } from "./queue-flight.ts";
import { heldIn, itemIn, queueKey } from "./queue-keys.ts";

const PAGE_KEYS = 1_000;

/**
 * Deletes a message that is delayed, or waits for a retry. No consumer gets it afterwards.
 * @returns false if there is no such message, for example because it has been delivered
 */
export async function cancelDelayed(context: RecipeContext, name: string, id: string, { signal }: CallOptions = {}): Promise<boolean> {
  const remove = async ({ key, modRevision }: KeyValue, operations: readonly Operation[]): Promise<boolean> =>
    (await commit(context, txnOf([modifiedAt(key, modRevision)], [...operations, ...recordOps(context)]), { signal })).succeeded;
  const delayed = await find(context, name, { statePrefix: "d/", id, signal });
  if (delayed !== undefined) return remove(delayed, [deleteOp(oneKey(delayed.key))]);
  // A message of a group waits for its retry in `f/`.
  const found = await find(context, name, { statePrefix: "f/", id, signal });
  const kv = found && (await readKeys(context, readOf(oneKey(found.key)), { signal })).kvs[0];
  return kv !== undefined && heldIn(kv.value).held.backoff === true && remove(kv, freed(name, kv.key));
}

/** These keys are ordered by time, so they have to be searched. */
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
