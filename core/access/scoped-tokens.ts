/**
 * Verifies scoped tokens of requests. Checking a signature takes time, so it is done before a request is handled, and once for each token.
 * What the token allows is checked for every request.
 */
import type { Member, OnRevoked } from "../replica/member.ts";
import type { TokenKey } from "../store/auth/auth-change.ts";
import { Scope } from "../tokens/scope.ts";
import { derivationOf, isScopedToken, readToken, verifyToken } from "../tokens/scoped-token.ts";
import type { Credentials } from "./credentials.ts";
import { CacheBudget, TextCache } from "../flow/text-cache.ts";
import { addTokenStream } from "./token-use.ts";
import { appTokenOf } from "./app-token.ts";
import { AuthorisedMember } from "./authorised-member.ts";
import { type Caller, formatPermissionsKey } from "./caller.ts";
import type { RevocationMonitor } from "./revocation-monitor.ts";
import { type TokenRef, followRevocations, prepareRevocationCheck } from "./revoked-tokens.ts";
import { readOwnerName } from "./token-owners.ts";

/** What is kept for a token, so that a request with it builds nothing. */
export interface VerifiedToken {
  /** Each call of its `isCurrent` counts as a use of the token. */
  readonly caller: Caller & Required<Pick<Caller, "scope" | "isCurrent" | "permissionsKey">>;
  /** For requests for which the token is not valid. */
  readonly refused: Caller;
  /** The member, restricted to `caller`. */
  readonly member: Member;
  /** The signing key. If the cluster has a new one, the token is invalid. */
  readonly key: TokenKey;
}

/** For about 2,000 valid tokens with two entries each. */
const BUDGET = new CacheBudget(8 * 1024 * 1024);
/** Memory used by the revocation check, for each block of a token. */
const CHECK_BYTES = 300;
/** Memory used by the caller and its view of the store. */
const VIEW_BYTES = 2_000;
const INVALID: Caller = Object.freeze({ user: null });

/** The `authorization` header without `Bearer`, which is case-insensitive (RFC 9110 section 11.1) and which etcd's clients omit. */
export function bareTokenIn(request: Credentials): string | undefined {
  return request.header("authorization")?.replace(/^bearer +/i, "");
}

/** The scoped token in the header `authorization`. */
export function scopedTokenIn(request: Credentials): string | undefined {
  const token = bareTokenIn(request);
  return token !== undefined && isScopedToken(token) ? token : undefined;
}

/** Whether a token has neither expired nor been revoked, and is not meant for another request. */
export function isValidFor({ caller: { scope, isCurrent } }: VerifiedToken, request: Credentials): boolean {
  return isCurrent() && (!scope.isForOneRequest || scope.allowsAct(request.act));
}

export interface ScopedTokenReaderOptions {
  /** Returns the current signing key. */
  readonly key: () => TokenKey | null;
  readonly member: Member;
  readonly revocations: RevocationMonitor;
  readonly wallMs: () => number;
  /** Resolves when this member has applied everything committed so far, which may include a new key from another member. */
  readonly caughtUp: () => Promise<void> | undefined;
}

export class ScopedTokenReader {
  readonly #options: ScopedTokenReaderOptions;
  readonly #key: () => TokenKey | null;
  readonly #cache = new TextCache<VerifiedToken>(BUDGET);
  readonly #byRequest = new WeakMap<Credentials, VerifiedToken>();

  constructor(options: ScopedTokenReaderOptions) {
    this.#options = options;
    this.#key = options.key;
  }

  /** Verifies the token of a request. @returns undefined if it was cached */
  prepare(request: Credentials, token: string): Promise<void> | undefined {
    const known = this.cached(token);
    if (known === undefined) return this.#verify(request, token);
    this.#byRequest.set(request, known);
    return undefined;
  }

  /** @returns undefined if the token has yet to be verified */
  cached(token: string): VerifiedToken | undefined {
    const known = this.#cache.get(token);
    return known?.key === this.#key() ? known : undefined;
  }

  /** The caller of a prepared request. Its user is null if the token is invalid, expired, or not valid for this request. */
  callerOf(request: Credentials): Caller {
    const known = this.#byRequest.get(request);
    if (known === undefined) return INVALID;
    return isValidFor(known, request) ? known.caller : known.refused;
  }

  /** Every stream listens for the revocation of its token, so that also tells which tokens have one. */
  #onRevoked(ref: TokenRef, user: string, isCurrent: () => boolean): OnRevoked {
    const { member, revocations } = this.#options;
    return (listener) => {
      const ends = [revocations.of(ref, user)(listener), addTokenStream(member.store, isCurrent)];
      return () => {
        for (const end of ends) end();
      };
    };
  }

  async #verify(request: Credentials, token: string): Promise<void> {
    if (this.#key()?.id !== keyIdOf(token)) await this.#options.caughtUp();
    const key = this.#key();
    if (key === null) return;
    const verified = await verifyToken(token, (kid) => (kid === key.id ? key : undefined));
    if (verified === null) return;
    let scope: Scope;
    try {
      scope = new Scope(verified);
    } catch {
      return; // an unknown entry could be a restriction
    }
    const { sub: user, jti: id } = verified.root;
    const derivation = (await derivationOf(token)) || undefined;
    const ref = { id, derivation, kid: key.id };
    const permissionsKey = formatPermissionsKey({ user, tokenId: id, derivation, scope });
    const { member, wallMs } = this.#options;
    const isRevoked = prepareRevocationCheck(member, ref, user, appTokenOf(member.store, verified.root));
    // By ID, because restoring a snapshot replaces the object.
    const isCurrent = (): boolean => {
      const nowMs = wallMs();
      // The revocation check comes before that of the time, because it also records the use of a token that has expired.
      return key.id === this.#key()?.id && !isRevoked(nowMs) && scope.isInTime(nowMs);
    };
    const tokenOwner = followRevocations(member, (store) => readOwnerName(store, id));
    const onRevoked = this.#onRevoked(ref, user, isCurrent);
    const caller = { user, scope, isCurrent, tokenId: id, tokenOwner, derivation, permissionsKey, onRevoked };
    const known = { caller, refused: { user: null, tokenId: id, tokenOwner }, member: new AuthorisedMember(member, caller), key };
    const bytes = token.length + permissionsKey.length + scope.bytes + VIEW_BYTES + CHECK_BYTES * verified.restrictions.length;
    this.#cache.set(token, known, bytes);
    this.#byRequest.set(request, known);
  }
}

/** The ID of the key that the token names; undefined for an invalid token. */
function keyIdOf(token: string): string | undefined {
  try {
    return readToken(token).root.kid;
  } catch {
    return undefined;
  }
}
