/**
 * One member issues a simple token in exchange for a password and publishes it through the log. Each member forgets it when it has not been
 * used there for a while, and when the user's password changes. A restarted member knows no tokens, so its clients authenticate again, as
 * in etcd.
 */
import type { Caller } from "./caller.ts";

const IDLE_MS = 300_000;
const TOKENS_MAX = 100_000;
/** Random text and an index, as created by `Authenticator.authenticate`. */
const SIMPLE_TOKEN = /^[0-9A-Za-z]+\.[0-9]+$/;

export const isSimpleToken = (text: string): boolean => SIMPLE_TOKEN.test(text);

/** The simple tokens that this member knows. */
export class SimpleTokens {
  readonly #clock: { readonly monotonicMs: () => number };
  readonly #idleMs: number;
  /** Least recently used first. */
  readonly #tokens = new Map<string, { readonly token: string; readonly user: string; usedAt: number }>();

  constructor(options: { readonly monotonicMs: () => number; readonly tokenIdleMs?: number | undefined }) {
    this.#clock = options;
    this.#idleMs = options.tokenIdleMs ?? IDLE_MS;
  }

  has(token: string): boolean {
    return this.#tokens.has(token);
  }

  /** Counts as a use of the token. @returns a caller with the user null if it is unknown or has expired */
  callerOf(token: string): Caller {
    const known = this.#tokens.get(token);
    const now = this.#clock.monotonicMs();
    if (known === undefined) return { user: null };
    this.#tokens.delete(token);
    if (now - known.usedAt > this.#idleMs) return { user: null };
    known.usedAt = now;
    this.#tokens.set(known.token, known); // not the header substring, which would retain the whole request
    return { user: known.user, isLoggedIn: () => this.#tokens.has(token) };
  }

  add(token: string, user: string): void {
    const now = this.#clock.monotonicMs();
    this.#tokens.set(token, { token, user, usedAt: now });
    for (const [old, { usedAt }] of this.#tokens) {
      if (this.#tokens.size <= TOKENS_MAX && now - usedAt <= this.#idleMs) break;
      this.#tokens.delete(old);
    }
  }

  /** @param user null: all users */
  revoke(user: string | null): void {
    for (const [token, known] of this.#tokens) if (user === null || known.user === user) this.#tokens.delete(token);
  }
}
