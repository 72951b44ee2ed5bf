/** The lease of a key that is written with `ttl`. All deliveries of a repeated request share it, so one of them cannot simply revoke it. */
import { errBadField, isQuorateError } from "../../../errors.ts";
import { randomLease } from "../../../recipes/session/session.ts";
import { isStoreFull } from "../../../replica/space/capacity.ts";
import type { CommandSession, LeaseId, TxnExtras } from "../../../store/command.ts";
import { mayHaveHappened } from "../../../replica/unknown-outcome.ts";
import type { Call } from "../framework/operation.ts";
import { leaseOfSession } from "../idempotency/idempotency-key.ts";
import { settleRefusal } from "../idempotency/repeat-aware-member.ts";

/** The lease for `ttl`. */
interface TtlLease {
  readonly id: LeaseId;
  readonly ttl: number;
  /** Makes the write grant it as an implicit lease, which ends with the key. Absent if it has been granted separately. */
  readonly extras?: TxnExtras;
}

/** Chooses the lease, and grants it unless the write can. @returns null without a `ttl` */
export async function prepareTtlLease(
  { ttl, lease }: { ttl?: number | undefined; lease?: LeaseId | undefined },
  { once, context, services }: Pick<Call, "once" | "context" | "services">,
): Promise<TtlLease | null> {
  if (ttl === undefined) return null;
  if (lease !== undefined) throw errBadField("ttl", "ttl: must not be combined with lease");
  const seconds = Math.ceil(ttl / 1_000);
  if (seconds < 1) throw errBadField("ttl", "ttl: must be at least 1s");
  // A repeated request must use the same lease.
  const id = once === undefined ? randomLease(context) : leaseOfSession(once);
  const { store } = services.member;
  // The lease exists already if a key is used again after its session has expired.
  if (once === undefined || store.lease(id) === undefined) {
    return { id, ttl: seconds, extras: { grants: [{ id, ttlSeconds: Math.max(seconds, services.minLeaseTtlSeconds), isImplicit: true }] } };
  }
  try {
    // Granting it again would extend the key's TTL.
    if (stateOf(once, services) === "new") await context.store.grant(id, seconds);
  } catch (error) {
    if (!isStoreFull(error)) throw error;
    await settleRefusal(error, services.member, once);
  }
  return { id, ttl: seconds };
}

/** Revokes a separately granted lease after its write has failed with `error`, if no key can be attached to it. Otherwise it expires. */
export async function revokeIfUnused(lease: TtlLease, error: unknown, call: Pick<Call, "once" | "services" | "store">): Promise<void> {
  if (lease.extras === undefined && (await isLeaseUnused(error, call))) await call.store.revoke(lease.id).catch(() => undefined);
}

/** Whether the key of a failed write is certainly not attached to its lease, by this delivery of the request or by another one. */
async function isLeaseUnused(error: unknown, { once, services }: Pick<Call, "once" | "services">): Promise<boolean> {
  if (!isQuorateError(error) || mayHaveHappened(error)) return false;
  if (once === undefined || stateOf(once, services) === "refused") return true;
  const isDenied = error.reason === "permissionDenied";
  if (!isDenied && !isStoreFull(error)) return false;
  await services.member.readBarrier();
  // A denial is not recorded, but holds for later deliveries too.
  const state = stateOf(once, services);
  return state === "refused" || (isDenied && state === "new");
}

/** What this member knows about the write of a session. `refused` is final: no delivery of the request will ever write. */
function stateOf(once: CommandSession, { member }: Call["services"]): "new" | "refused" | "executed" {
  try {
    const outcome = member.store.recorded?.(once);
    if (outcome === undefined) return "new";
    return outcome.ok && outcome.result.op === "txn" && outcome.result.succeeded ? "executed" : "refused";
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    return error.reason === "keyReused" ? "refused" : "executed";
  }
}
