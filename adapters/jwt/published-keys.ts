/**
 * Caches the public keys of a token issuer. They are loaded on first use and refreshed periodically, because issuers rotate them. If a
 * refresh fails, the cached keys stay valid for a day, so that an outage of the key server does not lock clients out.
 */
import { type JWTVerifyGetKey, createLocalJWKSet, errors } from "jose";
import { errIssuerUnavailable } from "../../core/errors.ts";

/** Age at which keys are refreshed in the background. */
const FRESH_MS = 10 * 60_000;
/** Age at which cached keys expire. */
const STALE_MS_MAX = 24 * 3_600_000;
/** Minimum interval between loads. Otherwise, every token with an unknown key would cause a request to the issuer. */
const LOAD_INTERVAL_MS = 10_000;

export interface PublishedKeysOptions {
  /** For messages. */
  readonly issuer: string;
  /** Reads the current keys: a JWK Set (RFC 7517). */
  readonly load: () => Promise<unknown>;
  readonly monotonicMs: () => number;
  /** Called for each failed attempt. */
  readonly onProblem: (error: unknown) => void;
}

export class PublishedKeys {
  readonly #options: PublishedKeysOptions;
  #keys: ReturnType<typeof createLocalJWKSet> | null = null;
  #loadedAtMs = Number.NEGATIVE_INFINITY;
  /** The last attempt. Concurrent requests share one. */
  #attempt: { readonly atMs: number; readonly done: Promise<void> } | null = null;

  constructor(options: PublishedKeysOptions) {
    this.#options = options;
  }

  /** Finds the key of a token, in the form that `jwtVerify` expects. @throws QuorateError issuerAway, JWKSNoMatchingKey */
  readonly keyFor: JWTVerifyGetKey = async (header, token) => {
    const age = this.#options.monotonicMs() - this.#loadedAtMs;
    if (age > STALE_MS_MAX) await this.#load();
    else if (age > FRESH_MS) void this.#load().catch(() => {}); // reported by the attempt
    const known = this.#keys!;
    try {
      return await known(header, token);
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw error;
      await this.#load();
      if (this.#keys === known) throw error;
      return this.#keys!(header, token);
    }
  };

  /** Loads the keys, or reuses the outcome of a recent attempt. @throws QuorateError issuerAway */
  #load(): Promise<void> {
    const atMs = this.#options.monotonicMs();
    if (this.#attempt === null || atMs - this.#attempt.atMs >= LOAD_INTERVAL_MS) this.#attempt = { atMs, done: this.#try(atMs) };
    return this.#attempt.done;
  }

  async #try(atMs: number): Promise<void> {
    const { load, onProblem, issuer } = this.#options;
    try {
      this.#keys = createLocalJWKSet((await load()) as Parameters<typeof createLocalJWKSet>[0]);
      this.#loadedAtMs = atMs;
    } catch (error) {
      onProblem(error);
      throw errIssuerUnavailable(issuer);
    }
  }
}
