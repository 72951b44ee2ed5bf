/** Like `putAt` of core/recipes/put-at.ts, for a client, whose request ID makes a retry safe. */
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import type { putAt } from "../../core/recipes/put-at.ts";
import { foundAt, modifiedAt, oneKey, putOp, rangeOp, txnOf } from "../../core/recipes/requests.ts";
import { newRequestId } from "../wire/request-id.ts";
import type { ClientStore } from "../wire/wire.ts";

export const putOnce: typeof putAt = async (
  { store, host }: RecipeContext,
  key,
  value,
  { ifRevision, compare = [], before = [], signal },
) => {
  const condition = ifRevision === undefined ? compare : [modifiedAt(key, ifRevision), ...compare];
  const request = txnOf(condition, [...before, putOp(key, value)], [rangeOp(oneKey(key))]);
  const result = await (store as ClientStore).txn(request, { signal, idempotencyKey: newRequestId(host) });
  return result.succeeded ? { done: true, revision: result.revision } : { done: false, now: foundAt(result, 0)[0] };
};
