/** Sign-in by platform identity, for the issuers of `TRUSTED_ISSUERS`. */
import { PlatformTokens } from "../adapters/jwt/platform-tokens.ts";
import type { PlatformIdentities } from "../core/access/platform-identities.ts";
import { clock } from "./host.ts";
import type { Settings } from "./settings.ts";

/** Anybody can send tokens, so refusals are logged at most this often. */
const WARN_MS = 10_000;

/** Creates the identity verifier. @returns undefined if no issuer is trusted */
export function identitiesOf(
  { trustedIssuers: issuers }: Settings,
  warn: (message: string, details: Record<string, unknown>) => void,
): PlatformIdentities | undefined {
  if (issuers.length === 0) return undefined;
  let warnedAtMs = -Infinity;
  return new PlatformTokens({
    issuers,
    wallMs: () => clock.wallMs(),
    monotonicMs: () => clock.monotonicMs(),
    readText: (path) => Promise.reject(new Error(`a Worker cannot read the file ${path}`)),
    onKeysUnavailable: (issuer, error) => warn("cannot load the keys of a trusted issuer", { issuer, error }),
    onRefused: (issuer, reason) => {
      if (clock.wallMs() - warnedAtMs < WARN_MS) return;
      warnedAtMs = clock.wallMs();
      warn("refused tokens of a trusted issuer", { issuer, reason });
    },
  });
}
