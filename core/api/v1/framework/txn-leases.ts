/** Gives each put of a transaction that has a `ttl` a lease of its own. */
import type { RecipeContext } from "../../../recipes/client-port.ts";
import { extrasOp } from "../../../recipes/requests.ts";
import { randomLease } from "../../../recipes/session/session.ts";
import type { LeaseGrant, Operation, TxnRequest } from "../../../store/command.ts";
import type { MemberStore } from "../../../local-store/member-store.ts";
import { ttlSecondsOf } from "./wire.ts";

/** Whether any put of a transaction has a `ttl`. */
export function hasTtl({ success, failure }: TxnRequest): boolean {
  const has = (one: Operation): boolean => (one.op === "txn" ? hasTtl(one) : ttlSecondsOf(one) !== undefined);
  return success.some(has) || failure.some(has);
}

/**
 * Replaces each `ttl` with an implicit lease, which its branch grants if it runs. A branch may get a further operation at its end.
 */
export function withLeases(
  { store, context }: { readonly store: MemberStore; readonly context: RecipeContext },
  request: TxnRequest,
): TxnRequest {
  const branchOf = (operations: readonly Operation[], grants: LeaseGrant[]): Operation[] =>
    operations.map((one) => {
      if (one.op === "txn") return hasTtl(one) ? { op: "txn", ...rewrite(one) } : one;
      const ttlSeconds = ttlSecondsOf(one);
      if (ttlSeconds === undefined) return one;
      const grant = { id: randomLease(context), ttlSeconds: Math.max(ttlSeconds, store.minLeaseTtlSeconds), isImplicit: true as const };
      grants.push(grant);
      return { ...one, ttlSeconds: undefined, lease: grant.id };
    });
  const rewrite = (txn: TxnRequest): TxnRequest => {
    const [onSuccess, onFailure]: [LeaseGrant[], LeaseGrant[]] = [[], []];
    const success = branchOf(txn.success, onSuccess);
    const failure = branchOf(txn.failure, onFailure);
    if (onFailure.length > 0) failure.push(extrasOp({ grants: onFailure }));
    return { compare: txn.compare, success, failure, ...(onSuccess.length > 0 && { extras: { grants: onSuccess } }) };
  };
  return rewrite(request);
}
