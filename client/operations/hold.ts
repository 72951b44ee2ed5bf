/** Takes over holds of other processes, with one request each. See core/recipes/session/hold.ts. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { errSessionLost, isReason } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { Hold, type HoldJson, type Place, guardOf, resumePlace } from "../../core/recipes/session/hold.ts";
import { Session, checkLease } from "../../core/recipes/session/session.ts";
import { actingStore, callOf } from "./operation.ts";
import { endingAtOnce } from "./revoke-with.ts";

/** Takes over a hold from another process, and renews it. @throws QuorateError `sessionLost` */
export async function resumeHold(context: RecipeContext, hold: HoldJson, signal?: AbortSignal): Promise<Hold> {
  return new Hold(context, await takeOver(context, hold, signal), Number(hold.fence));
}

/** Takes over the wait-queue entry of a hold. @throws QuorateError `sessionLost` */
export async function takeOver(context: RecipeContext, hold: HoldJson, signal?: AbortSignal): Promise<Place> {
  const store = actingStore(context);
  if (store === undefined) return resumePlace(context, hold, signal);
  const { lease, created, beside } = hold;
  const key = hold.key as Bytes;
  const call = callOf<{ ttl: number }>("PUT", `/v1/leases/${checkLease(lease)}`, "ttl", undefined, {
    headers: { "quorate-guard": guardOf(key, created) },
  });
  const sentMs = context.host.monotonicMs();
  try {
    const session = Session.renewedAt(context, { lease, ttlSeconds: (await store.call(call, signal)).ttl }, sentMs);
    return { session, ownSession: true, key, created, beside: beside as readonly Bytes[], ...endingAtOnce(context, store) };
  } catch (error) {
    if (isReason(error, "badField")) return resumePlace(context, hold, signal); // a server of an earlier release
    if (isReason(error, "staleHolder") || isReason(error, "leaseNotFound")) throw errSessionLost("it has ended", { lease });
    throw error;
  }
}
