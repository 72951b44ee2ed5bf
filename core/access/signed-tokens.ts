/**
 * Self-contained tokens, verified with a key, so that members need not store them. Verification is asynchronous, so it runs before a
 * request is handled, and the result is associated with the request.
 */
import type { Credentials } from "./credentials.ts";
import { CacheBudget, TextCache } from "../flow/text-cache.ts";

/** The claims that every valid token has. */
export interface SelfContained {
  /** By the wall clock; Infinity if it never expires. */
  readonly expiresAtMs: number;
  /** From this time, a new request with the token is verified again. Default: never. */
  readonly verifyAgainAtMs?: number;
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
  readonly #cache = new TextCache<T>(BUDGET);
  readonly #byRequest = new WeakMap<Credentials, T>();

  constructor(tokens: TokenVerifier<T>) {
    this.#tokens = tokens;
  }

  /** Verifies the token of a request. @returns undefined if it was cached */
  prepare(request: Credentials, token: string): Promise<void> | undefined {
    const known = this.#cache.get(token);
    if (known === undefined || this.#tokens.wallMs() >= (known.verifyAgainAtMs ?? Infinity)) return this.#verify(request, token);
    this.#byRequest.set(request, known);
    return undefined;
  }

  /** The content of a prepared request's token; null if it is invalid or has expired. */
  of(request: Credentials): T | null {
    const claims = this.#byRequest.get(request);
    return claims !== undefined && claims.expiresAtMs > this.#tokens.wallMs() ? claims : null;
  }

  async #verify(request: Credentials, token: string): Promise<void> {
    const found = await this.#tokens.verify(token);
    if (found === null) return;
    this.#cache.set(token, found);
    this.#byRequest.set(request, found);
  }
}
