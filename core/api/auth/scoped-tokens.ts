/**
 * Verifies scoped tokens of requests. Checking a signature takes time, so it is done before a request is handled, and once for each token.
 * What the token allows is checked for every request.
 */
import type { TokenKey } from "../../store/auth/auth-change.ts";
import { Scope } from "../../tokens/scope.ts";
import { isScopedToken, readToken, verifyToken } from "../../tokens/scoped-token.ts";
import type { Credentials } from "../http/exchange.ts";
import { CacheBudget, TextCache } from "../text-cache.ts";
import type { Caller } from "./caller.ts";

interface Known {
  readonly user: string;
  readonly id: string;
  readonly scope: Scope;
  /** The signing key. If the cluster has a new one, the token is invalid. */
  readonly key: TokenKey;
}

/** For about 5,000 valid tokens with two entries each. */
const BUDGET = new CacheBudget(8 * 1024 * 1024);
const NOBODY: Caller = Object.freeze({ user: null });

/**
 * The content of the header `authorization`, without `Bearer`, which etcd's clients leave out. Its letter case has no meaning (RFC 9110
 * section 11.1).
 */
export function bareTokenIn(request: Credentials): string | undefined {
  return request.header("authorization")?.replace(/^bearer +/i, "");
}

/** The scoped token in the header `authorization`. */
export function scopedTokenIn(request: Credentials): string | undefined {
  const token = bareTokenIn(request);
  return token !== undefined && isScopedToken(token) ? token : undefined;
}

export class ScopedTokenReader {
  readonly #key: () => TokenKey | null;
  readonly #isRevoked: (id: string) => boolean;
  readonly #wallMs: () => number;
  readonly #caughtUp: () => Promise<void> | undefined;
  readonly #known = new TextCache<Known>(BUDGET);
  readonly #shown = new WeakMap<Credentials, Known>();

  /**
   * @param key returns the current signing key
   * @param isRevoked whether the token with this ID was revoked
   * @param caughtUp resolves when this member has applied everything committed so far, which may include a new key from another member
   */
  constructor(
    key: () => TokenKey | null,
    isRevoked: (id: string) => boolean,
    wallMs: () => number,
    caughtUp: () => Promise<void> | undefined,
  ) {
    this.#key = key;
    this.#isRevoked = isRevoked;
    this.#wallMs = wallMs;
    this.#caughtUp = caughtUp;
  }

  /** Verifies the token of a request. @returns undefined if it was cached */
  prepare(request: Credentials, token: string): Promise<void> | undefined {
    const known = this.#known.get(token);
    if (known === undefined || known.key !== this.#key()) return this.#look(request, token);
    this.#shown.set(request, known);
    return undefined;
  }

  /** The user of a prepared request; nobody if the token is invalid, expired, or not valid for this request. */
  callerOf(request: Credentials): Caller {
    const known = this.#shown.get(request);
    if (known === undefined || known.key !== this.#key()) return NOBODY;
    const { user, scope, id } = known;
    const isCurrent = (): boolean => known.key === this.#key() && scope.isInTime(this.#wallMs()) && !this.#isRevoked(id);
    return isCurrent() && scope.allowsAct(request.act) ? { user, scope, isCurrent, tokenId: id } : NOBODY;
  }

  async #look(request: Credentials, token: string): Promise<void> {
    if (this.#key()?.id !== keyIdOf(token)) await this.#caughtUp();
    const key = this.#key();
    if (key === null) return;
    const verified = await verifyToken(token, (id) => (id === key.id ? key : undefined));
    if (verified === null) return;
    let scope: Scope;
    try {
      scope = new Scope(verified);
    } catch {
      return; // an unknown entry could be a restriction
    }
    const known = { user: verified.root.sub, id: verified.root.jti, scope, key };
    this.#known.set(token, known, token.length + scope.bytes);
    this.#shown.set(request, known);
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
