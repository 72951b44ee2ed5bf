/**
 * Describes an authenticated caller to the leader, which trusts its peers as it does for their commands. Credentials are not passed on:
 * the peer connection may be unencrypted, and only the member that got the request may be able to verify them.
 */
import type { Member } from "../replica/member.ts";
import type { AuthView } from "../store/auth/auth-store.ts";
import { Scope } from "../tokens/scope.ts";
import { CacheBudget, TextCache } from "../flow/text-cache.ts";
import type { Caller, ResolvedCaller } from "./caller.ts";
import { followRevocations, prepareRevocationCheck } from "./revoked-tokens.ts";
import { readOwnerName } from "./token-owners.ts";
import type { Bytes } from "../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";

/** The result of authenticating a request, without what belongs to one member. */
export type ForwardedCaller = Omit<ResolvedCaller, "member">;

interface CallerData extends Pick<Caller, "revision" | "tokenId" | "derivation" | "mainUser"> {
  readonly user: string;
  /** See `Scope.entries`. */
  readonly allow?: Scope["entries"];
  /** Of the platform identity. */
  readonly subject?: string;
  readonly hasLogin: boolean;
}

interface Description {
  readonly caller: CallerData;
  readonly author?: CallerData;
  readonly permissionsKey: string;
  /** See `versionOf`. */
  readonly auth: string;
  readonly isAudited: boolean;
}

const BUDGET = new CacheBudget(4 * 1024 * 1024);

/** The callers that one store sends to the leader, and receives from followers. */
export class ForwardedCallers {
  readonly #member: Member;
  readonly #wallMs: () => number;
  readonly #isAudited: boolean;
  /** Saves parsing the scope for each request. */
  readonly #cache = new TextCache<ForwardedCaller & Pick<Description, "auth" | "isAudited">>(BUDGET);

  /** @param isAudited whether this member has an audit log */
  constructor(member: Member, wallMs: () => number, isAudited: boolean) {
    this.#member = member;
    this.#wallMs = wallMs;
    this.#isAudited = isAudited;
  }

  /** @returns undefined if the caller has no valid credentials, so that this member refuses the request */
  format({ caller, author, permissionsKey }: ForwardedCaller): Bytes | undefined {
    const { auth } = this.#member.store;
    const lacksUser = caller.user === null || (auth.enabled && caller.user === "");
    if (lacksUser || caller.isCurrent?.() === false || caller.isLoggedIn?.() === false) return undefined;
    const callers = { caller: dataOf(caller), author: author && dataOf(author) };
    return utf8Encode(JSON.stringify({ ...callers, permissionsKey, auth: versionOf(auth), isAudited: this.#isAudited }));
  }

  /** @returns undefined if the sender knew other users or keys, or if the request would be missing from the audit log */
  parse(text: Bytes): ForwardedCaller | undefined {
    const version = versionOf(this.#member.store.auth);
    let known = this.#cache.get(text);
    if (known === undefined) {
      const { caller, author, ...rest } = JSON.parse(utf8Decode(text)) as Description;
      if (rest.auth !== version) return undefined;
      known = { ...rest, caller: this.#callerOf(caller), author: author && this.#callerOf(author) };
      this.#cache.set(text, known, text.length + (known.caller.scope?.bytes ?? 0));
    }
    const escapesAudit = known.isAudited && !this.#isAudited;
    return known.auth !== version || escapesAudit ? undefined : known;
  }

  /** A token can be revoked, and a password changed, while the request is queued here. */
  #callerOf({ allow, subject, hasLogin, ...caller }: CallerData): Caller {
    const { user, tokenId: id, derivation } = caller;
    const { auth } = this.#member.store;
    const [kid, hash] = [auth.tokenKey?.id, auth.user(user)?.hash];
    const isRevoked = id === undefined ? undefined : prepareRevocationCheck(this.#member, { id, derivation, kid }, user);
    return {
      ...caller,
      ...(allow && { scope: new Scope({ restrictions: allow.map((entries) => ({ allow: entries })) }) }),
      ...(subject !== undefined && { identity: { user, subject, expiresAtMs: Infinity } }),
      ...(isRevoked && { isCurrent: () => auth.tokenKey?.id === kid && !isRevoked(this.#wallMs()) }),
      ...(id !== undefined && { tokenOwner: followRevocations(this.#member, (store) => readOwnerName(store, id)) }),
      ...(hasLogin && { isLoggedIn: () => auth.user(user)?.hash === hash }),
    };
  }
}

function dataOf({ user, revision, tokenId, derivation, mainUser, scope, identity, isLoggedIn }: Caller): Record<keyof CallerData, unknown> {
  const hasLogin = isLoggedIn !== undefined;
  return { user, revision, tokenId, derivation, mainUser, allow: scope?.entries, subject: identity?.subject, hasLogin };
}

/** Changes with the users, their roles and the signing key. */
function versionOf({ enabled, revision, tokenKey }: AuthView): string {
  return `${enabled} ${revision} ${tokenKey?.id ?? ""}`;
}
