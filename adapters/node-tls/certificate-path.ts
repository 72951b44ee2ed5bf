/**
 * Checks that a certificate chains to a trusted CA and is valid for client authentication.
 *
 * OpenSSL also checks legacy extensions, and so rejects certificates that Go accepts. It continues after an error and reports the last one.
 * If that concerns the purpose, then signatures, validity and names have passed. The checks that precede the purpose are
 * repeated here, on an independently built path. Source: RFC 5280 sections 4.2 and 6.1; x509_vfy.c of OpenSSL
 */
import type { X509Certificate } from "node:crypto";
import { derValues, signedFields } from "./der.ts";

const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";
const ANY_USAGE = "2.5.29.37.0";
/** Longer paths do not occur. */
export const PATH_MAX = 8;

/**
 * Extensions that may be critical, as hexadecimal object identifiers: key usage, alternative name, basic constraints, name constraints,
 * policies, policy constraints, extended key usage and inhibitAnyPolicy.
 */
const KNOWN = new Set(["551d0f", "551d11", "551d13", "551d1e", "551d20", "551d24", "551d25", "551d36"]);

/**
 * @param sent the client's other certificates, in any order
 * @param trusted root or intermediate CAs
 */
export function isClientOf(
  trusted: readonly X509Certificate[],
  client: X509Certificate,
  sent: readonly X509Certificate[],
  nowMs: number,
): boolean {
  let last = client;
  for (let length = 0; length < PATH_MAX; length++) {
    if (!isUsable(last, nowMs)) return false;
    if (trusted.some((one) => one.fingerprint256 === last.fingerprint256)) return true;
    const issuer = [...trusted, ...sent].find((one) => hasIssued(one, last));
    if (issuer === undefined) return false;
    last = issuer;
  }
  return false;
}

function hasIssued(issuer: X509Certificate, one: X509Certificate): boolean {
  return issuer.ca && one.checkIssued(issuer) && one.verify(issuer.publicKey);
}

function isUsable(one: X509Certificate, nowMs: number): boolean {
  if (Date.parse(one.validFrom) > nowMs || Date.parse(one.validTo) < nowMs) return false;
  // Node's name for the extended key usage.
  const usages = one.keyUsage as readonly string[] | undefined;
  if (usages !== undefined && !usages.includes(CLIENT_AUTH) && !usages.includes(ANY_USAGE)) return false;
  return criticalExtensions(one.raw).every((id) => KNOWN.has(id));
}

/** @param der a certificate that OpenSSL has read @returns their object identifiers, in hexadecimal */
function criticalExtensions(der: Buffer): string[] {
  const extensions = signedFields(der).find(({ tag }) => tag === 0xa3);
  if (extensions === undefined) return [];
  return derValues(derValues(extensions.content)[0]!.content).flatMap(({ content }) => {
    const [id, critical] = derValues(content);
    return critical!.tag === 0x01 && critical!.content[0] !== 0 ? [id!.content.toString("hex")] : [];
  });
}
