/**
 * Workload identities: signed tokens that platforms issue to their jobs and functions. The settings list the trusted platforms and map
 * identities to users. Only the member that receives the request sees the identity; the others see the mapped user.
 */
import type { Scope } from "../tokens/scope.ts";
import type { SelfContained, TokenVerifier } from "./signed-tokens.ts";

/** The access granted by a valid platform token. */
export interface PlatformIdentity extends SelfContained {
  /** The user whose permissions it has. */
  readonly user: string;
  /** Entries `kind:name:verbs` that limit those permissions. Default: no limit. */
  readonly allow?: readonly string[] | undefined;
  /** `allow`, parsed. */
  readonly scope?: Scope | undefined;
  /** The platform's name for the identity. Arbitrary text, for display only. */
  readonly subject: string;
}

export interface PlatformIdentities extends TokenVerifier<PlatformIdentity> {
  /** Whether a token claims to come from a trusted platform. Cheap: does not verify the signature. */
  isFromPlatform(token: string): boolean;
}
