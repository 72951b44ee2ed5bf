/** `?read` of a lock: the grant carries the values of keys, which saves its holder a round trip. */
import * as z from "zod";
import { type Bytes, EMPTY } from "../../../../bytes/bytes.ts";
import { errSessionLost, isQuorateError } from "../../../../errors.ts";
import type { Ticket } from "../../../../recipes/locks/acquisition.ts";
import { releaseLock } from "../../../../recipes/locks/lock.ts";
import { createdAt, oneKey, rangeOp, txnOf } from "../../../../recipes/requests.ts";
import { isTransient } from "../../../../recipes/retry.ts";
import type { KeyValue, LeaseId, Operation } from "../../../../store/command.ts";
import { listsOf, prepareAll } from "../../../../store/long-result.ts";
import type { ApiReply } from "../../../http/exchange.ts";
import { LazyList, longJson, needsSlices } from "../../framework/long-json.ts";
import type { Call, ReplyCodec } from "../../framework/operation.ts";
import { json } from "../../framework/reply.ts";
import { keyValueOut, keyValueToJson } from "../../framework/wire.ts";
import { type Grant, grantToJson, heldReply, holdOut } from "./holding.ts";

/** As many as a transaction reads by default. */
const KEYS_MAX = 128;

export const readParam = z
  .custom<string | string[]>()
  .transform((keys) => [keys].flat() as Bytes[])
  .refine((keys) => !keys.includes(EMPTY), "must not be an empty key")
  .refine((keys) => keys.length <= KEYS_MAX, `must be given at most ${KEYS_MAX} times`)
  .optional()
  .meta({
    type: "array",
    items: { type: "string" },
    maxItems: KEYS_MAX,
    bytes: true,
    description: `A key to read once the lock is granted, percent-encoded. Repeat it for up to ${KEYS_MAX} keys. Not for event streams.`,
  });

export const holdWithValuesOut = holdOut.extend({
  values: z.array(keyValueOut).optional().describe("With `read`: those of the keys that exist, as of one revision at or after the grant."),
});

type ReadingCall = Call<{ readonly name: string }, { readonly read?: readonly Bytes[] | undefined }>;

interface GrantReply extends ApiReply {
  readonly withoutValues?: ApiReply;
}

/** Keeps values out of the record of a request. A repeated acquisition reads them again, with its own permissions. */
export const GRANT_CODEC: ReplyCodec = {
  encode: (reply: GrantReply) => reply.withoutValues ?? reply,
  decode: (_, recorded) => Promise.resolve(recorded),
};

/**
 * Checks that the caller may read the keys. Call it before joining the wait queue.
 * @param lease the lease, if the caller knows it without a reply
 * @returns a replacement for `heldReply` that adds the values
 * @throws QuorateError permissionDenied
 */
export async function prepareRead(call: ReadingCall, lease: LeaseId | undefined) {
  const { store, query } = call;
  const reads = [...new Set(query.read)].map((key) => rangeOp(oneKey(key)));
  // Permissions are checked for both branches, so this loads no value. A refusal may come from stale roles, and is checked again.
  const check = txnOf([], [], reads);
  await store.txn(check, { serializable: true }).catch(() => store.txn(check, { signal: call.signal }));

  return async (status: 200 | 201, held: Grant | Ticket, arrivedMs: number): Promise<GrantReply> => {
    const withoutValues = heldReply(status, held, arrivedMs);
    if ("position" in held) return withoutValues;
    try {
      return { ...(await replyWithValues(call, held, reads, withoutValues.headers)), status, withoutValues };
    } catch (error) {
      // A caller that knows the lease retries after a transient error or a disconnect, and then finds its hold.
      if (lease === undefined || !(isTransient(error) || call.signal.aborted)) await abandon(call, held, lease === undefined);
      throw error;
    }
  };
}

async function replyWithValues(call: Call, hold: Grant, reads: readonly Operation[], headers: ApiReply["headers"]): Promise<ApiReply> {
  // This member has applied the grant, so its local data has every write of earlier holders.
  const result = await call.store.txn(txnOf([createdAt(hold.key, hold.created)], reads), { serializable: true, leavesLazy: true });
  if (!result.succeeded) throw errSessionLost("its key was deleted", { lease: hold.lease });
  const lists = listsOf(result);
  const kvs = function* (): Generator<KeyValue> {
    for (const list of lists) yield* list;
  };
  // A list without a length can be encoded in slices, however few entries it has.
  const values = new LazyList({ [Symbol.iterator]: kvs }, (kv) => keyValueToJson(kv));
  const grant = grantToJson(hold);
  if (!needsSlices(call.request, lists)) return json(200, { ...grant, values: values.toJSON() }, result.revision, headers);
  return longJson(call, { prepare: () => prepareAll(lists), value: () => ({ ...grant, values }) }, result.revision, headers);
}

/** Releases a hold that its caller will not learn of. A lease that existed before may be a shared session, and is kept. */
async function abandon({ context, params }: ReadingCall, { lease, isNewLease }: Grant, hasRandomLease: boolean): Promise<void> {
  try {
    await releaseLock(context, params.name, lease, { keepsLease: !hasRandomLease && !isNewLease });
  } catch (error) {
    if (!isQuorateError(error)) throw error; // otherwise the hold expires, and the error of the read matters more
  }
}
