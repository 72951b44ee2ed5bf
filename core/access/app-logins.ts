/**
 * Refuses changes of users and roles that would lock the administrators of an app out, or have no effect in it. The checks come before the
 * proposal, because the state machine must apply every entry as earlier releases do.
 */
import { QuorateError } from "../errors.ts";
import type { AuthChange } from "../store/auth/auth-change.ts";
import { type AuthView, ROOT } from "../store/auth/auth-store.ts";
import { APP_OWNER_ROLE, APP_USER, isAppNamespace } from "./app-namespace.ts";

const errRefused = (message: string): QuorateError => new QuorateError("failedPrecondition", "conflict", `quorate: ${message}`);

/** The administrators who have a password. */
function passwordAdministrators(auth: AuthView): string[] {
  return auth.userNames().filter((name) => auth.user(name)!.hash !== null && auth.user(name)!.roles.includes(ROOT));
}

/** Protects the role that admits the administrators of the default store. @throws QuorateError conflict */
export function checkOwnerRole(auth: AuthView, change: AuthChange): void {
  if (!isAppNamespace(auth)) return;
  const isOfRoot = "name" in change && change.name === ROOT;
  const hasNoEffect =
    (change.op === "roleGrant" && change.name === APP_OWNER_ROLE) ||
    (change.op === "userGrant" && change.role === APP_OWNER_ROLE && !isOfRoot);
  if (hasNoEffect) throw errRefused(`the role ${APP_OWNER_ROLE} only marks this namespace as an app: use another role`);
  const endsApp =
    (change.op === "roleDelete" && change.name === APP_OWNER_ROLE) ||
    (change.op === "userRevoke" && change.role === APP_OWNER_ROLE && isOfRoot);
  if (!endsApp || passwordAdministrators(auth).length > 0) return;
  throw errRefused(
    `without the role ${APP_OWNER_ROLE}, no administrator could sign in to this app. ` +
      "First add a user with a password (quorate user add NAME --force), and grant it the role root",
  );
}

/** @throws QuorateError conflict for the user as whom an app runs */
export function checkNotAppUser(auth: AuthView, name: string): void {
  if (name !== APP_USER || !isAppNamespace(auth) || auth.user(name) === undefined) return;
  throw errRefused(
    `the app and its jobs run as the user ${APP_USER}. To replace its token, use quorate app rotate. ` +
      "To stop it, use quorate user delete with --force",
  );
}

/** For a namespace whose logins the default store can check. @throws QuorateError conflict if it would ignore a password of its own */
export function checkUsesPasswords(auth: AuthView): void {
  if (!isAppNamespace(auth)) return;
  throw errRefused(
    "this is an app, which accepts no passwords of its own users. Change the password of an administrator in the default store, " +
      "and give a program a token with quorate app create NAME --service SERVICE. " +
      "To prepare the app's own logins, use quorate user add or quorate user passwd with --force",
  );
}

/**
 * For an administrator of a namespace who gives up that role. The default store's administrators could not repair a lockout.
 * @throws QuorateError conflict
 */
export function checkOtherAdministrator(auth: AuthView, leaving: string): void {
  const [first, second] = passwordAdministrators(auth);
  // The state machine protects root.
  if (!auth.enabled || leaving === ROOT || first !== leaving || second !== undefined) return;
  throw errRefused(`${leaving} is the only administrator of this namespace with a password: first give root or another one a password`);
}
