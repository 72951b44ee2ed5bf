/**
 * Permissions checked before a command is proposed, because the state machine does not check them on apply. Its checks are part of a log
 * entry's meaning, and different releases apply the same log, so they can never change.
 *
 * These checks are still free of races: a command carries the auth revision that it was checked against, and the state machine refuses it
 * if users or roles have changed since.
 */
import { type Bytes, EMPTY } from "../bytes/bytes.ts";
import { errPermissionDenied, errUserEmpty } from "../errors.ts";
import { keysToCheck } from "../store/lease/lease-keys.ts";
import { isSharedLease } from "../store/lease/shared-lease-ids.ts";
import { type AuthView, ROOT } from "../store/auth/auth-store.ts";
import { type CommandBody, type LeaseId, NO_LEASE, type Operation } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";
import { checkOwnerRole } from "./app-logins.ts";
import { checkOf, userAccess } from "./lease-access.ts";

/** Requires an existing user, unless authentication is off. @throws QuorateError userEmpty, permissionDenied */
export function checkUser(auth: AuthView, user: string): void {
  if (!auth.enabled) return;
  if (user === "") throw errUserEmpty();
  if (auth.user(user) === undefined) throw errPermissionDenied();
}

/** @throws QuorateError userEmpty, permissionDenied, conflict */
export function checkProposal(store: StoreView, user: string, body: CommandBody): void {
  const { auth } = store;
  if (!auth.enabled) return;
  checkUser(auth, user);
  if (body.kind === "compact" || body.kind === "alarm") auth.checkAdmin(user);
  else if (body.kind === "auth" && isAdministrator(auth, user)) checkOwnerRole(auth, body.change);
  else for (const lease of leasesUsed(body)) checkLease(store, user, lease);
}

/**
 * The leases to which a transaction or an append attaches keys. Attaching requires access to all keys of the lease, because revoking the
 * lease deletes them all, and renewing it requires access to them all.
 */
export function leasesUsed(body: CommandBody): Iterable<LeaseId> {
  if (body.kind === "txn") return collectLeases(body.failure, collectLeases(body.success, undefined)) ?? [];
  return body.kind === "append" && body.lease !== NO_LEASE ? [body.lease] : [];
}

/** @param found undefined until there is one, because most transactions use no lease */
function collectLeases(operations: readonly Operation[], found: Set<LeaseId> | undefined): Set<LeaseId> | undefined {
  let leases = found;
  for (const one of operations) {
    if (one.op === "txn") leases = collectLeases(one.failure, collectLeases(one.success, leases));
    else if ((one.op === "put" || one.op === "append") && one.lease !== NO_LEASE) (leases ??= new Set()).add(one.lease);
  }
  return leases;
}

/**
 * Requires access to all keys of a lease. Recipes share leases between clients with different permissions, so any user may use those.
 * @throws QuorateError userEmpty, permissionDenied
 */
export function checkLease(store: StoreView, user: string, id: LeaseId): void {
  checkUser(store.auth, user);
  if (isAdministrator(store.auth, user) || isSharedLease(id)) return;
  for (const key of keysToCheck(store.lease(id), checkOf(userAccess(store.auth, user), "write")))
    store.auth.checkRange(user, "write", { key, end: EMPTY });
}

/** Whether a user may read a key. */
export function canRead(auth: AuthView, user: string, key: Bytes): boolean {
  return auth.permits(user, "read", { key, end: EMPTY });
}

/** Whether a user may do everything. */
export function isAdministrator(auth: AuthView, user: string): boolean {
  return !auth.enabled || auth.user(user)?.roles.includes(ROOT) === true;
}
