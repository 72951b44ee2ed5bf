/** The identity behind a request, according to its credentials. */
import { errInvalidAuthToken } from "../errors.ts";
import type { CredentialCheck, Member, OnRevoked } from "../replica/member.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import type { Scope } from "../tokens/scope.ts";
import type { PlatformIdentity } from "./platform-identities.ts";

/** The user of a request. `user` is empty without credentials, and null if they are invalid. */
export interface Caller {
  readonly user: string | null;
  /**
   * Revision of users and roles when the token was issued, if the token contains it. Once they have changed, it no longer gives access to
   * keys.
   */
  readonly revision?: number;
  /** Limits the user's permissions. Set by a scoped token or by the rule for a platform identity. */
  readonly scope?: Scope;
  /** ID of the scoped token, used to revoke it. */
  readonly tokenId?: string;
  /** Who obtained that token, if it acts as another user: see token-owners.ts. */
  readonly tokenOwner?: () => string | undefined;
  /** Set for a derived token: see `derivationOf`. */
  readonly derivation?: string | undefined;
  /** ID of the session. Unlike `tokenId`, it is not stored with jobs, which outlast the session. */
  readonly sessionId?: string;
  /** The administrator of the default store who acts as `user` in the namespace of an app. */
  readonly mainUser?: string;
  /** The platform identity that the caller signed in with, if any. */
  readonly identity?: PlatformIdentity;
  /** Whether the scoped token or the session is still valid. It can expire or be revoked during a long request. */
  readonly isCurrent?: () => boolean;
  /** `formatPermissionsKey` of this caller, if it was computed in advance. */
  readonly permissionsKey?: string;
  /** Set for a scoped token and a session. */
  readonly onRevoked?: OnRevoked;
  /**
   * Whether the login is still valid after a user change, such as a new password. Only checked while the original request executes, because
   * a login may expire during a long-lived one.
   */
  readonly isLoggedIn?: () => boolean;
}

/** The result of authenticating a request. */
export interface ResolvedCaller {
  /** A token can be revoked during a request, so read the name with `nameOf` at the time of each check. */
  readonly caller: Caller;
  /** The member, restricted to the caller's permissions. */
  readonly member: Member;
  /** Requests to a store with the same value have the same user, token and permissions, so one command can serve them all. */
  readonly permissionsKey: string;
  /** Whom the history and the audit log name. Default: `caller`. */
  readonly author?: Caller | undefined;
}

/** See `ResolvedCaller.permissionsKey`. A derived token has the ID of its parent, but may allow less or end earlier. */
export function formatPermissionsKey({ user, revision, tokenId, sessionId, derivation, scope, identity }: Caller): string {
  if (user === "" && scope === undefined) return "";
  return JSON.stringify([user, revision, tokenId ?? sessionId, derivation, identity?.subject]) + (scope?.fingerprint ?? "");
}

/** undefined for a caller whose access ends only with a change of its user, which the state machine notices by itself. */
export function credentialCheckOf(caller: Caller): CredentialCheck | undefined {
  return caller.isCurrent && (() => void nameOf(caller));
}

/** The user whom the history and the audit log name. Every administrator can act as root, so that name would identify nobody. */
export function authorName({ user, tokenOwner }: Caller): string | null {
  return user === ROOT ? (tokenOwner?.() ?? ROOT) : user;
}

/** @throws QuorateError invalidAuthToken */
export function nameOf({ user, isCurrent }: Caller): string {
  if (user === null || isCurrent?.() === false) throw errInvalidAuthToken();
  return user;
}
