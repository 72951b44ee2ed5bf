/**
 * Verifies the tokens that platforms issue to jobs and functions (OpenID Connect JWTs), and finds the rule that maps their identity to
 * permissions.
 */
import { decodeJwt, decodeProtectedHeader, errors } from "jose";
import type { PlatformIdentities, PlatformIdentity } from "../../core/access/platform-identities.ts";
import { isQuorateError } from "../../core/errors.ts";
import { Scope } from "../../core/tokens/scope.ts";
import { type ReadText, keySource } from "./key-source.ts";
import { PublishedKeys } from "./published-keys.ts";
import { verifyWithPublished } from "./verify-with-published.ts";
import { type WantedClaims, matches } from "./wanted-claims.ts";

/** A platform whose tokens are accepted. */
export interface TrustedIssuer {
  /** As in the claim `iss`. */
  readonly issuer: string;
  /** Required `aud` claim. Without it, any service that receives such a token could replay it here. */
  readonly audience: string;
  /** Path or URL of the keys. Default: from the issuer's discovery document. */
  readonly keys?: string | undefined;
  /** The first matching rule applies. */
  readonly rules: readonly IdentityRule[];
}

/** Maps an identity to the user whose permissions it gets. */
export interface IdentityRule {
  /** Claims that the token must have, with their values. */
  readonly claims: WantedClaims;
  readonly user: string;
  /** See `PlatformIdentity`. */
  readonly allow?: readonly string[] | undefined;
}

export interface PlatformTokensOptions {
  readonly issuers: readonly TrustedIssuer[];
  readonly wallMs: () => number;
  readonly monotonicMs: () => number;
  /** Reads key files, which may be in any encoding. */
  readonly readText: ReadText;
  /** Called when the keys of an issuer could not be loaded. */
  readonly onKeysUnavailable: (issuer: string, error: unknown) => void;
  /** Called for each refused token that names a trusted issuer. The reason is not sent to the client. */
  readonly onRefused: (issuer: string, reason: string) => void;
}

/** Only asymmetric algorithms: with a shared secret, any verifier could also issue tokens. */
const ALGORITHMS = ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA", "Ed25519"];
/** Tolerated clock skew between an issuer and this machine. */
const CLOCK_SKEW_SECONDS = 30;
/** How long a verification is remembered. The issuer may withdraw a key before its tokens expire. */
const REMEMBERED_MS = 10_000;
/** Anybody can choose the key ID that is logged. */
const KEY_ID_CHARS_MAX = 100;

interface Known extends TrustedIssuer {
  readonly published: PublishedKeys;
  readonly scopes: ReadonlyMap<IdentityRule, Scope>;
}

export class PlatformTokens implements PlatformIdentities {
  readonly wallMs: () => number;
  readonly #options: PlatformTokensOptions;
  readonly #issuers: ReadonlyMap<string, Known>;

  constructor(options: PlatformTokensOptions) {
    this.#options = options;
    this.wallMs = options.wallMs;
    this.#issuers = new Map(options.issuers.map((one) => [one.issuer, this.#known(one)]));
  }

  #known(trusted: TrustedIssuer): Known {
    const { issuer, keys, rules } = trusted;
    const { monotonicMs, onKeysUnavailable, readText } = this.#options;
    const onProblem = (error: unknown): void => onKeysUnavailable(issuer, error);
    return {
      ...trusted,
      published: new PublishedKeys({ issuer, load: keySource(issuer, keys, readText), monotonicMs, onProblem }),
      scopes: new Map(
        rules.flatMap((rule) => (rule.allow === undefined ? [] : [[rule, new Scope({ restrictions: [{ allow: rule.allow }] })]])),
      ),
    };
  }

  isFromPlatform(token: string): boolean {
    return this.#issuerOf(token) !== undefined;
  }

  #issuerOf(token: string): Known | undefined {
    if (!/^e[wy]/.test(token)) return undefined; // { in base64, followed by a quote or whitespace
    try {
      return this.#issuers.get(decodeJwt(token).iss ?? "");
    } catch {
      return undefined;
    }
  }

  /** @throws QuorateError issuerAway */
  async verify(token: string): Promise<PlatformIdentity | null> {
    const known = this.#issuerOf(token);
    if (known === undefined) return null;
    const { issuer, audience, rules, scopes, published } = known;
    const refuse = (reason: string): null => {
      this.#options.onRefused(issuer, reason);
      return null;
    };
    try {
      const payload = await verifyWithPublished(token, published, {
        issuer,
        audience,
        algorithms: ALGORITHMS,
        requiredClaims: ["exp"],
        clockTolerance: CLOCK_SKEW_SECONDS,
        currentDate: new Date(this.wallMs()),
      });
      const subject = String(payload.sub ?? "");
      const rule = rules.find(({ claims }) => matches(payload, claims));
      if (rule === undefined) return refuse(`no rule applies to ${JSON.stringify(subject)}`);
      const { user, allow } = rule;
      const expiresAtMs = (payload.exp! + CLOCK_SKEW_SECONDS) * 1000;
      return { user, allow, scope: scopes.get(rule), subject, expiresAtMs, verifyAgainAtMs: this.wallMs() + REMEMBERED_MS };
    } catch (error) {
      if (error instanceof errors.JWKSNoMatchingKey) return refuse(unknownKey(token, known));
      if (error instanceof errors.JOSEError) return refuse(error.message);
      if (isQuorateError(error)) throw error;
      // jose and Web Crypto throw plain errors for a key that is malformed or too short.
      return refuse(`the issuer's key cannot be used: ${(error as Error).message}`);
    }
  }
}

/** Explains the refusal of a token whose key is not among the issuer's. */
function unknownKey(token: string, { keys }: TrustedIssuer): string {
  const { kid, alg } = decodeProtectedHeader(token);
  const key = typeof kid === "string" ? `the key ${JSON.stringify(kid.slice(0, KEY_ID_CHARS_MAX))}` : "a key without an ID";
  const signed = `the token is signed with ${key} (${alg})`;
  if (keys === undefined) return `${signed}, which the issuer does not publish`;
  return `${signed}, which is not in ${keys}. If the issuer has rotated its keys, update that copy, or remove "keys" to fetch them from the issuer`;
}
