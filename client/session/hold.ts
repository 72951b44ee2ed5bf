/** Takes over holds of other processes, with one request each. See core/recipes/session/hold.ts. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { errBadField, errSessionLost, isReason } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { Hold, type HoldJson, type WaitQueueEntry, guardOf, resumeEntry } from "../../core/recipes/session/hold.ts";
import { Session, checkLease } from "../../core/recipes/session/session.ts";
import { operationStore } from "../operations/operation.ts";
import { callOf } from "../wire/calls.ts";
import { revokeWithMethod } from "./revoke-with.ts";
import { refuseOptions } from "../../core/recipes/unknown-options.ts";

const NOT_A_HOLD =
  "resume needs the object of hold.toJSON(): pass JSON text through JSON.parse, and the ID of a lease to resumeLock or resumeSession";

/** Takes over a hold from another process, and renews it. @throws QuorateError `sessionLost` */
export async function resumeHold(context: RecipeContext, hold: HoldJson, signal?: AbortSignal): Promise<Hold> {
  refuseOptions("resume", signal, arguments[3]);
  return new Hold(context, await takeOver(context, hold, signal), Number(hold.fence));
}

/** Takes over the wait-queue entry of a hold. @throws QuorateError `sessionLost` */
export async function takeOver(context: RecipeContext, hold: HoldJson, signal?: AbortSignal): Promise<WaitQueueEntry> {
  if (typeof (hold as Partial<HoldJson> | undefined)?.key !== "string") throw errBadField("hold", NOT_A_HOLD);
  const store = operationStore(context);
  if (store === undefined) return resumeEntry(context, hold, signal);
  const { lease, created, beside } = hold;
  const key = hold.key as Bytes;
  const call = callOf<{ ttl: number }>("PUT", `/v1/leases/${checkLease(lease)}`, "ttl", undefined, {
    headers: { "quorate-guard": guardOf(key, created) },
    lane: "renew",
  });
  const sentMs = context.host.monotonicMs();
  try {
    const session = Session.renewedAt(context, { lease, ttlSeconds: (await store.call(call, signal)).ttl }, sentMs);
    session.mayBeShared = true;
    return {
      session,
      ownSession: true,
      keepsLease: hold.shared,
      key,
      created,
      beside: beside as readonly Bytes[],
      ...revokeWithMethod(context, store, session),
    };
  } catch (error) {
    if (isReason(error, "staleHolder") || isReason(error, "leaseNotFound")) throw errSessionLost("it has ended", { lease });
    throw error;
  }
}
