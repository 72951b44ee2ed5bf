/** Decides whether a release may revoke its lease, and revokes it with as few log entries as the store allows. */
import type { Bytes } from "../../bytes/bytes.ts";
import { isReason } from "../../errors.ts";
import type { LeaseId, Operation } from "../../store/command.ts";
import type { RecipeContext } from "../client-port.ts";
import { extrasOp } from "../requests.ts";
import { withRetries } from "../retry.ts";
import type { Session } from "./session.ts";

/**
 * Whether revoking a lease would free only what the caller has named. Ordinary keys end with the last hold of their lease. If the store
 * cannot list the keys, the lease is left to expire.
 * @param isNamed selects the keys to release. Omitted if they have just been deleted
 */
export async function mayRevoke(context: RecipeContext, lease: LeaseId, isNamed?: (key: Bytes) => boolean): Promise<boolean> {
  const keys = await withRetries(context, async () => context.store.leaseKeys?.(lease)).catch(ignoreForeignKeys);
  if (keys === undefined) return false;
  if (isNamed !== undefined && !keys.some(isNamed)) return keys.length === 0;
  // The locks and elections of etcd's clients can have any prefix.
  const suffix = `/${BigInt(lease).toString(16)}`;
  return keys.every((key) => isNamed?.(key) === true || !(key.startsWith("/quorate/") || key.endsWith(suffix)));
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
  if (context.store.hasTxnExtras === true) return write([extrasOp({ revokes: [lease] })]);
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
