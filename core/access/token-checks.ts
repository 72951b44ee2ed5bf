/** Refuses a request for a token that would not work, so that the cause is reported when the token is created, and not when it is used. */
import { QuorateError, errBadField } from "../errors.ts";
import type { AuthView } from "../store/auth/auth-store.ts";
import { type Entry, accessesOf } from "../tokens/entry.ts";
import type { AllowedRequest } from "../tokens/scoped-token.ts";
import type { Authenticator } from "./authenticator.ts";
import { checkUser } from "./before-proposing.ts";
import { type Caller, nameOf } from "./caller.ts";

/** A revocation is kept on a lease until the token expires, and leases last at most 285 years. */
const TTL_DAYS_MAX = 100_000;

/** Requires that the caller has all that an entry allows. @param text as it was requested @throws QuorateError permissionDenied */
export function checkHeld(auth: AuthView, caller: Caller, entry: Entry, text: string): void {
  const user = nameOf(caller);
  checkUser(auth, user);
  for (const [need, range] of accessesOf(entry)) {
    const isOfUser = auth.permits(user, need, range);
    if (isOfUser && caller.scope?.permits(need, range) !== false) continue;
    const limit = isOfUser ? "the rule for this platform identity allows" : `the roles of the user ${JSON.stringify(user)} allow`;
    const message = `permission denied: ${JSON.stringify(text)} is more than ${limit}; request less, or grant it first`;
    throw new QuorateError("permissionDenied", "permissionDenied", message, { field: "allow" });
  }
}

/** @throws QuorateError badField */
export function checkTtl(ttlMs: number): void {
  if (ttlMs > TTL_DAYS_MAX * 86_400_000)
    throw errBadField("ttl", `ttl: must be at most ${TTL_DAYS_MAX}d, or the token could not be revoked`);
}

/** A request is compared with `act` as it was sent, without its token. @throws QuorateError badField if no request can match */
export function checkAct({ path }: AllowedRequest): void {
  if (/[^!-~]|#/.test(path)) throw errBadField("act", "act: spaces, # and characters outside ASCII must be percent-encoded in the path");
  if (/\?(.*&)?token=/.test(path)) throw errBadField("act", "act: the path must not contain the parameter token");
  if (path.indexOf("?") === path.length - 1) throw errBadField("act", "act: the path must not end with an empty query");
}

/**
 * A namespace without authentication of its own admits only administrators of the default store, and none of its own tokens. It is the only
 * store in which a request without credentials is invalid, rather than anonymous.
 * @throws QuorateError badField
 */
export function checkAccepted(authenticator: Pick<Authenticator, "callerOf">): void {
  if (authenticator.callerOf({ header: () => undefined }).user !== null) return;
  throw errBadField(
    "authorization",
    "authorization: this namespace admits only administrators of the default store, so it would refuse the token; add users to the namespace and enable authentication in it first",
  );
}
