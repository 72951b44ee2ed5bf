/** Decides whether a release may revoke its lease, and revokes it with as few log entries as the store allows. */
import type { Bytes } from "../../bytes/bytes.ts";
import { isQuorateError, isReason } from "../../errors.ts";
import { EXPECTED_KEYS, type LeaseId, type Operation } from "../../store/command.ts";
import type { RecipeContext } from "../client-port.ts";
import { extrasOp } from "../requests.ts";
import { isUnknown, withRetries } from "../retry.ts";
import type { Session } from "./session.ts";

/**
 * Whether revoking a lease would free only what the caller has named. A lease that has none of those keys is not the caller's to end. If
 * the store cannot list the keys, the lease is left to expire.
 * @param isNamed selects the keys to release. Omitted if they have just been deleted
 */
export async function mayRevoke(context: RecipeContext, lease: LeaseId, isNamed?: (key: Bytes) => boolean): Promise<boolean> {
  const keys = await withRetries(context, async () => context.store.leaseKeys?.(lease)).catch(ignoreForeignKeys);
  if (keys === undefined) return false;
  return isNamed === undefined ? keys.length === 0 : keys.length > 0 && keys.every(isNamed);
}

/**
 * Releases the only hold of a lease without a read barrier, which `mayRevoke` and the check of the caller's roles would each need. Both
 * rest on this member's copy of the lease instead, and the leader checks that the lease has no other key.
 * @param write commits the release together with `revocation`
 * @returns undefined if that was not possible, and the hold still has to be released
 */
export async function releaseOnlyHold<T>(
  { store }: RecipeContext,
  lease: LeaseId,
  isNamed: (key: Bytes) => boolean,
  write: (revocation: readonly Operation[]) => Promise<T>,
): Promise<{ readonly result: T } | undefined> {
  if (store.isReplica !== true) return undefined;
  try {
    const expectedKeys = store.localLeaseKeys?.(lease) ?? [];
    if (expectedKeys.length === 0 || !expectedKeys.every(isNamed)) return undefined;
    return { result: await write([extrasOp({ revokes: [lease], [EXPECTED_KEYS]: expectedKeys })]) };
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    // This member may not know the user yet, or may have just learnt of a key beyond the caller's permissions.
    const mayBeStale = error.reason === "permissionDenied" && !isUnknown(error);
    if (!mayBeStale && error.details["isLeaseShared"] !== true) throw error;
    return undefined;
  }
}

/** Handles the refusal to list or revoke a lease that also has keys beyond the caller's permissions. That lease must continue anyway. */
export function ignoreForeignKeys(error: unknown): undefined {
  if (!isReason(error, "permissionDenied")) throw error;
}

/**
 * Commits a transaction and revokes a lease: in the same log entry if the store can do that, and otherwise afterwards.
 * @param lease undefined: only commit
 * @param write commits the transaction, with `revocation` in the branches that end the lease
 * @param isDue whether such a branch has run. Default: always
 */
export async function commitAndRevoke<T>(
  context: RecipeContext,
  lease: LeaseId | undefined,
  write: (revocation: readonly Operation[]) => Promise<T>,
  isDue: (result: T) => boolean = () => true,
): Promise<T> {
  if (lease === undefined) return write([]);
  if (context.store.isMember === true) return write([extrasOp({ revokes: [lease] })]);
  const result = await write([]);
  if (isDue(result)) await withRetries(context, () => context.store.revoke(lease)).catch(ignoreForeignKeys);
  return result;
}

/**
 * Returns the operations with which a waiter that times out revokes a lease with a caller-chosen ID, if the wait has created that lease.
 * They belong in the transaction that removes the waiter: a separate revocation could arrive during a retry with the same ID.
 * @param prefix of the waiter's keys
 */
export async function prepareTimeoutRevocation(context: RecipeContext, session: Session, prefix: Bytes): Promise<readonly Operation[]> {
  const isUnused = session.isNew && session.mayBeShared && (await mayRevoke(context, session.id, (key) => key.startsWith(prefix)));
  return isUnused ? [extrasOp({ revokes: [session.id] })] : [];
}
