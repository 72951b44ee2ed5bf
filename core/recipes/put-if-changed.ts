/** Writes settings that programs declare at every start, without a new revision if they are the same. */
import type { Bytes } from "../bytes/bytes.ts";
import { isReason } from "../errors.ts";
import type { CallOptions, RecipeContext } from "./client-port.ts";
import { commit } from "./retry.ts";
import { foundAt, isAt, oneKey, putOp, rangeOp, txnOf } from "./requests.ts";

/** Puts a value unless the key has it already. @returns the revision of the key's last change */
export async function putIfChanged(context: RecipeContext, key: Bytes, value: Bytes, options: CallOptions = {}): Promise<number> {
  const put = putOp(key, value);
  try {
    const result = await commit(context, txnOf([isAt("value", oneKey(key), value)], [rangeOp(oneKey(key))], [put]), options);
    return foundAt(result, 0)[0]?.modRevision ?? result.revision;
  } catch (error) {
    if (!isReason(error, "permissionDenied")) throw error;
    // A role that may only write cannot compare.
    return (await commit(context, txnOf([], [put]), options)).revision;
  }
}
