/** `?release` of a transaction: its `success` branch also releases the lock that guards it. */
import { EMPTY } from "../../../../bytes/bytes.ts";
import { errBadField } from "../../../../errors.ts";
import { deleteOp, extrasOp, oneKey } from "../../../../recipes/requests.ts";
import { mayRevoke, releaseOnlyHold } from "../../../../recipes/session/revocation.ts";
import type { LeaseId, Operation, TxnRequest } from "../../../../store/command.ts";
import { type ConditionHeaders, conditionsOf } from "../../framework/conditions.ts";
import type { Call } from "../../framework/operation.ts";

/** Ends with the lease, a number of 63 bits: see `waitQueueKey`. */
const LOCK_KEY = /^\/quorate\/locks\/[^/]+\/([1-7]?[0-9a-f]{1,15})$/;

/**
 * Runs a transaction that releases the lock of `Quorate-Guard`. As in any release, the lease is revoked unless it has other keys.
 * @param run commits the transaction under its guard, with `release` at the end of `success`
 * @throws QuorateError badField
 */
export async function runAndRelease<T extends { readonly succeeded: boolean }>(
  { context, headers, body }: Call<unknown, unknown, ConditionHeaders, TxnRequest>,
  run: (release: readonly Operation[]) => Promise<T>,
): Promise<T & { readonly released: boolean }> {
  const key = conditionsOf({ "quorate-guard": headers["quorate-guard"] }, EMPTY, context.host.clockMs).compares[0]?.key ?? EMPTY;
  const [, hex] = LOCK_KEY.exec(key) ?? [];
  if (hex === undefined) throw errBadField("quorate-guard", "quorate-guard: must be the guard of a lock if release is set");
  const lease = BigInt(`0x${hex}`).toString();
  const isLock = (one: string): boolean => one === key;
  const release = (revocation: readonly Operation[]): Promise<T> => run([deleteOp(oneKey(key)), ...revocation]);
  if (usesLease(body.success, lease)) {
    const done = await release([]);
    return { ...done, released: done.succeeded };
  }
  const direct = await releaseOnlyHold(context, lease, isLock, release);
  if (direct !== undefined) return { ...direct.result, released: direct.result.succeeded };
  const revokes = await mayRevoke(context, lease, isLock);
  const done = await release(revokes ? [extrasOp({ revokes: [lease] })] : []);
  return { ...done, released: done.succeeded };
}

function usesLease(operations: readonly Operation[], lease: LeaseId): boolean {
  return operations.some((one) =>
    one.op === "txn" ? usesLease([...one.success, ...one.failure], lease) : "lease" in one && one.lease === lease,
  );
}
