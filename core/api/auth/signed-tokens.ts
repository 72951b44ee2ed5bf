/**
 * Self-contained tokens: whoever has the right key can verify them, so that members need not remember them. Verification takes time, so it is
 * done before a request is handled, and the result is kept with the request.
 */
import type { Credentials } from "../http/exchange.ts";
import { CacheBudget, TextCache } from "../text-cache.ts";

/** What a valid token says, at least. */
export interface SelfContained {
  /** By the wall clock; Infinity if it never expires. */
  readonly expiresAtMs: number;
}

export interface TokenVerifier<T extends SelfContained> {
  /** @returns null if the token is invalid, was signed with another key, or has expired */
  verify(token: string): Promise<T | null>;
  readonly wallMs: () => number;
}

/** Content of a valid token that a member has issued. */
export interface SignedToken extends SelfContained {
  readonly user: string;
  /** Revision of users and roles when it was issued. Once they have changed, the token no longer gives access to keys, as in etcd. */
  readonly revision: number;
}

/** Tokens that are signed with a key that all members have. */
export interface SignedTokens extends TokenVerifier<SignedToken> {
  /** @throws QuorateError verifyOnly if there is no key for signing */
  sign(user: string, revision: number): Promise<string>;
}

/** For about 10,000 valid tokens. */
const BUDGET = new CacheBudget(8 * 1024 * 1024);

export class SignedTokenReader<T extends SelfContained> {
  readonly #tokens: TokenVerifier<T>;
  readonly #known = new TextCache<T>(BUDGET);
  readonly #shown = new WeakMap<Credentials, T>();

  constructor(tokens: TokenVerifier<T>) {
    this.#tokens = tokens;
  }

  /** Verifies the token of a request. @returns undefined if it was cached */
  prepare(request: Credentials, token: string): Promise<void> | undefined {
    const known = this.#known.get(token);
    if (known === undefined) return this.#look(request, token);
    this.#shown.set(request, known);
    return undefined;
  }

  /** The content of a prepared request's token; null if it is invalid or has expired. */
  of(request: Credentials): T | null {
    const shown = this.#shown.get(request);
    return shown !== undefined && shown.expiresAtMs > this.#tokens.wallMs() ? shown : null;
  }

  async #look(request: Credentials, token: string): Promise<void> {
    const found = await this.#tokens.verify(token);
    if (found === null) return;
    this.#known.set(token, found);
    this.#shown.set(request, found);
  }
}
