/**
 * Enforces what roles allow beyond their ranges: grants in recipe terms, and the dedup records of recipes (core/tokens/role-entries.ts).
 *
 * The state machine only knows ranges, and would refuse such a command. So it is checked here, and proposed in the name of `root`. It carries
 * the auth revision that it was checked against, so it is still refused if roles have changed since (before-proposing.ts). The recorded
 * author and the audit log name the real user.
 */
import { isReason } from "../errors.ts";
import type { Member } from "../replica/member.ts";
import { type AuthView, ROOT } from "../store/auth/auth-store.ts";
import { type KeysOf, touchCommand } from "../store/auth/touched-keys.ts";
import { type CommandBody, NO_LEASE } from "../store/command.ts";
import { keysToCheck } from "../store/lease/lease-keys.ts";
import { type LeasedKeysOf, checkKeepsRevocations } from "../store/revocation-list.ts";
import { isAdministrator } from "./before-proposing.ts";
import { userAccess } from "./lease-access.ts";
import { checkVerbs, leasesRevoked } from "./verb-access.ts";
import { expectedKeysOf } from "../store/txn-extras.ts";

/** Commands that need nothing but access to keys. No other command may run in the name of `root`. */
const KEY_COMMANDS: ReadonlySet<CommandBody["kind"]> = new Set<CommandBody["kind"]>([
  "put",
  "append",
  "delete",
  "txn",
  "add",
  "take",
  "v2",
  "leaseRevoke",
]);

/**
 * The user in whose name a command is proposed: `root` if it exceeds the user's ranges but is allowed, and otherwise the user. Propose it
 * with the current auth revision.
 * @param member not restricted to the caller
 * @param isFromRecipe see `ProposalAttributes`
 * @throws QuorateError permissionDenied
 */
export function proposerOf(member: Member, user: string, body: CommandBody, isFromRecipe = false): string {
  const { auth } = member.store;
  if (!KEY_COMMANDS.has(body.kind) || isAdministrator(auth, user)) return user;
  const hasGrants = auth.entriesOf(user).length > 0;
  const mayNeedGrantsForLease = hasGrants && usesLeasedKeys(body);
  const mayExceedRanges = mayNeedGrantsForLease || !isWithinRanges(auth, user, body);
  if (!mayExceedRanges) return user;
  try {
    checkVerbs(member, userAccess(auth, user), body, isFromRecipe);
    checkKeepsRevocationsAsRoot(member, body);
    return ROOT;
  } catch (error) {
    const isLeftToStateMachine = !hasGrants && isReason(error, "permissionDenied");
    if (isLeftToStateMachine) return user; // it refuses the command too, with etcd's order of errors
    throw error;
  }
}

/** The state machine does not protect the list of revoked tokens from `root`. @throws QuorateError permissionDenied */
function checkKeepsRevocationsAsRoot({ store }: Member, body: CommandBody): void {
  const keysOf: LeasedKeysOf = (lease, access) => keysToCheck(store.lease(lease), access);
  const mayHaveEntries = (): boolean => true; // an empty list may gain some before the command is applied
  checkKeepsRevocations(body, keysOf, mayHaveEntries);
}

/** Whether `proposerOf` decides by the keys of a lease, which a member that is behind may not know. The leader checks expected ones. */
export function dependsOnLeases(auth: AuthView, user: string, body: CommandBody): boolean {
  return auth.entriesOf(user).length > 0 && leasesRevoked(body).length > 0 && expectedKeysOf(body) === undefined;
}

/** Whether the state machine also checks the keys of a lease, which `isWithinRanges` leaves out. */
function usesLeasedKeys(body: CommandBody): boolean {
  return (body.kind === "put" && body.lease !== NO_LEASE) || leasesRevoked(body).length > 0;
}

/** Whether the user's ranges cover the keys that a command names. */
function isWithinRanges(auth: AuthView, user: string, body: CommandBody): boolean {
  const skipLeasedKeys: KeysOf = () => [];
  let isWithin = true;
  touchCommand(body, skipLeasedKeys, (need, range) => {
    isWithin &&= auth.permitsByRanges(user, need, range);
  });
  return isWithin;
}
