/**
 * Verifies scoped tokens of requests. Checking a signature takes time, so it is done before a request is handled, and once for each token.
 * What the token allows is checked for every request.
 */
import type { OnRevoked } from "../replica/member.ts";
import type { TokenKey } from "../store/auth/auth-change.ts";
import type { StoreView } from "../store/store-view.ts";
import { Scope } from "../tokens/scope.ts";
import { derivationOf, isScopedToken, readToken, verifyToken } from "../tokens/scoped-token.ts";
import type { Credentials } from "./credentials.ts";
import { CacheBudget, TextCache } from "../flow/text-cache.ts";
import { addTokenStream } from "./token-use.ts";
import { appTokenOf } from "./app-token.ts";
import { type Caller, formatPermissionsKey } from "./caller.ts";
import type { RevocationMonitor } from "./revocation-monitor.ts";
import { type TokenRef, prepareRevocationCheck } from "./revoked-tokens.ts";

interface VerifiedToken {
  readonly user: string;
  readonly ref: TokenRef;
  readonly scope: Scope;
  readonly permissionsKey: string;
  /** The signing key. If the cluster has a new one, the token is invalid. */
  readonly key: TokenKey;
  /** Each call counts as a use of the token. */
  readonly isCurrent: () => boolean;
}

/** For about 4,000 valid tokens with two entries each. */
const BUDGET = new CacheBudget(8 * 1024 * 1024);
/** Memory used by the revocation check, for each block of a token. */
const CHECK_BYTES = 300;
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

export interface ScopedTokenReaderOptions {
  /** Returns the current signing key. */
  readonly key: () => TokenKey | null;
  readonly member: { readonly store: StoreView };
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
    const known = this.#cache.get(token);
    if (known === undefined || known.key !== this.#key()) return this.#verify(request, token);
    this.#byRequest.set(request, known);
    return undefined;
  }

  /** The caller of a prepared request. Its user is null if the token is invalid, expired, or not valid for this request. */
  callerOf(request: Credentials): Caller {
    const known = this.#byRequest.get(request);
    if (known === undefined) return INVALID;
    const { user, scope, ref, isCurrent, permissionsKey } = known;
    const { id, derivation } = ref;
    if (!isCurrent() || (scope.isForOneRequest && !scope.allowsAct(request.act))) return { user: null, tokenId: id };
    return { user, scope, isCurrent, tokenId: id, derivation, permissionsKey, onRevoked: this.#onRevoked(known) };
  }

  /** Every stream listens for the revocation of its token, so that also tells which tokens have one. */
  #onRevoked({ ref, user, isCurrent }: VerifiedToken): OnRevoked {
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
    const known = { user, ref, scope, key, permissionsKey, isCurrent };
    this.#cache.set(token, known, token.length + permissionsKey.length + scope.bytes + CHECK_BYTES * verified.restrictions.length);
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
