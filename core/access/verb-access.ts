/** Checks a command against permissions in recipe terms, which come from a scoped token or from the roles of a user. */
import { EMPTY } from "../bytes/bytes.ts";
import { errPermissionDenied } from "../errors.ts";
import type { Member } from "../replica/member.ts";
import { type KeysOf, touchCommand } from "../store/auth/touched-keys.ts";
import type { CommandBody, LeaseId } from "../store/command.ts";
import { keysToCheck } from "../store/lease/lease-keys.ts";
import { isSharedLease } from "../store/lease/shared-lease-ids.ts";
import { revokedBy } from "../store/txn-extras.ts";
import type { Need } from "../tokens/verbs.ts";
import { type Access, checkOf } from "./lease-access.ts";
import { changesOf } from "./scoped-changes.ts";

const PUBLICATIONS = "/quorate/publications/";

/**
 * Checks all reads and writes of a command.
 * @param member not restricted to the caller
 * @param isFromRecipe see `ProposalAttributes`
 * @throws QuorateError permissionDenied
 */
export function checkVerbs(member: Member, access: Access, body: CommandBody, isFromRecipe = false): void {
  const { store } = member;
  const keysNeeding = (need: Need, lease: LeaseId) => keysToCheck(store.lease(lease), checkOf(access, need));
  const keysOf: KeysOf = (lease) => keysNeeding("write", lease);
  touchCommand(body, keysOf, (need, range, by, compare) => {
    if (need === "read" ? access.permits(need, range) : changesOf(by, compare).every((one) => access.permits(one, range))) return;
    // The record of a publication belongs to the changes of values beside it, which are checked, and for which a grant on one key is enough.
    if (isFromRecipe && need === "write" && range.key.startsWith(PUBLICATIONS)) return;
    const ofRecipe = by?.op === "put" ? "recipePut" : by?.op === "delete" ? "recipeDelete" : undefined;
    if (!isFromRecipe || ofRecipe === undefined || !access.permits(ofRecipe, range)) throw errPermissionDenied();
  });
  // A shared lease is no client's session. Revoking it would delete the events of a topic, or reset a rate limit.
  for (const lease of leasesRevoked(body).filter(isSharedLease)) {
    if (!keysNeeding("delete", lease).every((key) => access.permits("delete", { key, end: EMPTY }))) throw errPermissionDenied();
  }
}

/** The leases that a command may revoke. */
export function leasesRevoked(body: CommandBody): LeaseId[] {
  return body.kind === "leaseRevoke" ? [body.id] : body.kind === "txn" ? revokedBy(body) : [];
}
