/**
 * Explains failed connections in terms of the command's flags, because Node's own messages name OpenSSL functions and flags of Node.
 * Messages that are clear enough stay unchanged.
 */
import { tunnelProblem } from "../../adapters/outbound/environment-proxy.ts";

/** Problems that occur before the request is sent. */
const UNSENT: readonly (readonly [RegExp, string])[] = [
  [/wrong version number/, "the server speaks plain HTTP: use http:// in --endpoints"],
  [
    /SELF_SIGNED_CERT|UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/,
    "the server's certificate is not from a trusted authority: pass the authority's certificate with --cacert",
  ],
];
/** Reasons for which the server rejected this client. */
const REFUSED: readonly (readonly [RegExp, string])[] = [
  [/certificate required|alert handshake failure/, "the server requires a client certificate: pass one with --cert and --key"],
  [
    /alert (bad|unsupported) certificate|alert unknown ca/,
    "the server rejected the client certificate: pass one from an authority that it trusts with --cert and --key",
  ],
];
const HUNG_UP = /socket hang up|disconnected before secure TLS/;

/**
 * Explains an error of a connection.
 * @param withCertificate whether a client certificate was sent
 * @returns the same error, or a clearer one with it as its cause
 */
export function connectionProblem(error: Error, withCertificate: boolean): Error {
  const description = `${(error as NodeJS.ErrnoException).code} ${error.message}`;
  const wordsOf = (problems: typeof UNSENT): string | undefined => problems.find(([pattern]) => pattern.test(description))?.[1];
  const unsent = tunnelProblem(error) ?? wordsOf(UNSENT);
  // This code tells the client that nothing was sent.
  if (unsent !== undefined) return Object.assign(new Error(unsent, { cause: error }), { code: "ECONNREFUSED" });
  const refused = wordsOf(REFUSED);
  if (refused !== undefined) return new Error(refused, { cause: error });
  // Node's servers close the connection without a reason if they do not trust a certificate.
  if (!withCertificate || !HUNG_UP.test(description)) return error;
  return new Error("the server closed the connection; if it does not trust the certificate in --cert, its log says so", { cause: error });
}
