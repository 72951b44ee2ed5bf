/**
 * Caches the public keys of a token issuer. They are loaded on first use and refreshed periodically, because issuers rotate them. If a
 * refresh fails, the cached keys stay valid for a day, so that an outage of the key server does not lock clients out.
 */
import { createLocalJWKSet } from "jose";
import { errIssuerUnavailable } from "../../core/errors.ts";

/** Age at which keys are refreshed in the background. */
const REFRESH_MS = 5 * 60_000;
/** Older keys may have been withdrawn, so they are used only if the issuer cannot be reached. */
const FRESH_MS = 10 * 60_000;
/** An issuer counts as unreachable for this long after a failed attempt. */
const OUTAGE_MS = 60_000;
/** Age at which cached keys expire. */
const STALE_MS_MAX = 24 * 3_600_000;
/** Minimum interval between loads. Otherwise, every token with an unknown key would cause a request to the issuer. */
const LOAD_INTERVAL_MS = 10_000;

/** Finds the key of a token, in the form that `jwtVerify` expects. */
export type KeySet = ReturnType<typeof createLocalJWKSet>;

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
  #keys: KeySet | null = null;
  #loadedAtMs = Number.NEGATIVE_INFINITY;
  #failedAtMs = Number.NEGATIVE_INFINITY;
  /** The last attempt. Concurrent requests share one. */
  #attempt: { readonly atMs: number; readonly done: Promise<KeySet> } | null = null;

  constructor(options: PublishedKeysOptions) {
    this.#options = options;
  }

  /** The keys to verify a token with. @throws QuorateError issuerAway */
  async current(): Promise<KeySet> {
    const nowMs = this.#options.monotonicMs();
    const age = nowMs - this.#loadedAtMs;
    if (age > STALE_MS_MAX) return this.reload();
    if (age > REFRESH_MS) {
      const refreshed = this.reload().catch(() => {}); // reported by the attempt
      // An issuer that hangs would otherwise delay requests for as long as its outage lasts.
      const isAway = nowMs - this.#failedAtMs < OUTAGE_MS;
      if (age > FRESH_MS && !isAway) await refreshed;
    }
    return this.#keys!;
  }

  /** Loads the keys, or reuses the outcome of a recent attempt. @throws QuorateError issuerAway */
  reload(): Promise<KeySet> {
    const atMs = this.#options.monotonicMs();
    if (this.#attempt === null || atMs - this.#attempt.atMs >= LOAD_INTERVAL_MS) this.#attempt = { atMs, done: this.#try(atMs) };
    return this.#attempt.done;
  }

  async #try(atMs: number): Promise<KeySet> {
    const { load, onProblem, issuer } = this.#options;
    try {
      this.#keys = createLocalJWKSet((await load()) as Parameters<typeof createLocalJWKSet>[0]);
      this.#loadedAtMs = atMs;
      return this.#keys;
    } catch (error) {
      this.#failedAtMs = atMs;
      onProblem(error);
      throw errIssuerUnavailable(issuer);
    }
  }
}
