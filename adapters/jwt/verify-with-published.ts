/** Verifies a JWT with the keys that its issuer publishes. Key IDs are optional, and need not be unique (RFC 7517, section 4.5). */
import { type JWTPayload, type JWTVerifyOptions, errors, jwtVerify } from "jose";
import type { KeySet, PublishedKeys } from "./published-keys.ts";

/** Loads the keys again if none fits, because the issuer may have a new one. @throws QuorateError issuerAway, and as `jwtVerify` */
export async function verifyWithPublished(token: string, published: PublishedKeys, options: JWTVerifyOptions): Promise<JWTPayload> {
  const known = await published.current();
  try {
    return await verifyWithAny(token, known, options);
  } catch (error) {
    if (!(error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWSSignatureVerificationFailed)) throw error;
    const latest = await published.reload();
    if (latest === known) throw error;
    return verifyWithAny(token, latest, options);
  }
}

/** jose leaves it to its caller to try several matching keys. */
async function verifyWithAny(token: string, keys: KeySet, options: JWTVerifyOptions): Promise<JWTPayload> {
  try {
    return (await jwtVerify(token, keys, options)).payload;
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
    for await (const key of error) {
      try {
        return (await jwtVerify(token, key, options)).payload;
      } catch (failure) {
        const isOfToken = failure instanceof errors.JOSEError && !(failure instanceof errors.JWSSignatureVerificationFailed);
        if (isOfToken) throw failure;
      }
    }
    throw new errors.JWSSignatureVerificationFailed();
  }
}
