/**
 * Finds out whether the other side of a connection would refuse this side's certificate. Open connections hide such a mistake, often until
 * the next restart. Source: RFC 5280 sections 4.2.1.12 and 6.1
 */
import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { isFor, isOneOf, partsOf } from "./certificate-names.ts";

/** What a certificate is used for. A field that is missing is not checked. */
export interface CertificateUse {
  readonly purposes: readonly (keyof typeof PURPOSES)[];
  /** The names and addresses under which this side is reached. */
  readonly hosts?: readonly string[];
  /** Whether it may also be reached under any other name of its certificate, as through a load balancer. */
  readonly keepsNames?: boolean;
  /** Whether the other side is a member, and so is expected to trust the same authorities. */
  readonly isForMembers?: boolean;
  /** The value of `--peer-cert-allowed-cn`. */
  readonly allowedCommonNames?: string | undefined;
  /** The value of `--peer-cert-allowed-hostname`. */
  readonly allowedHostnames?: string | undefined;
}

export interface Certificates {
  /** This side's certificate, followed by the others of its file. */
  readonly chain: readonly X509Certificate[];
  readonly authorities: readonly X509Certificate[];
}

/** Sentences for the operator, by the name of the check that has failed. */
export type CertificateProblems = ReadonlyMap<string, string>;

/** The check of the validity period. */
export const DATES = "dates";
const PURPOSES = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2" } as const;
const ANY_PURPOSE = "2.5.29.37.0";

/** Checks dates, purposes, issuer and names. */
export function certificateProblems({ chain, authorities }: Certificates, use: CertificateUse, nowMs: number): CertificateProblems {
  const problems = new Map<string, string>();
  const [leaf, ...sent] = chain;
  if (leaf === undefined) return problems;
  const checksIssuer = use.isForMembers === true && authorities.length > 0;
  const paths = checksIssuer ? pathsOf(leaf, sent, authorities) : [];
  if (checksIssuer && paths.length === 0) {
    const advice = "add its authority to that file on every member, or its intermediate certificates to its own file";
    problems.set("issuer", `the certificate is not from an authority in --peer-trusted-ca-file: ${advice}`);
  }
  /** One path without a problem is enough: an authority can be present in an expired and a renewed form. */
  const check = (name: string, problemOf: (one: X509Certificate) => string | undefined): void => {
    const describe = (one: X509Certificate): string | [] => {
      const problem = problemOf(one);
      return problem === undefined ? [] : `${one === leaf ? "the certificate" : "an issuer of the certificate"} ${problem}`;
    };
    const found = (paths.length === 0 ? [[leaf]] : paths).map((path) => path.flatMap(describe)[0]);
    if (!found.includes(undefined)) problems.set(name, found[0]!);
  };
  check(DATES, ({ validFrom, validTo }) => {
    if (Date.parse(validTo) < nowMs) return `expired on ${validTo}`;
    return Date.parse(validFrom) > nowMs ? `is not valid before ${validFrom}` : undefined;
  });
  for (const purpose of use.purposes) {
    // As a server's purpose, Go accepts "any", but OpenSSL, with which members connect, does not.
    const accepted = use.isForMembers && purpose === "serverAuth" ? [PURPOSES[purpose]] : [PURPOSES[purpose], ANY_PURPOSE];
    check(purpose, (one) => {
      const usages = one.keyUsage as readonly string[] | undefined; // Node's name for the extended key usage
      return usages === undefined || accepted.some((id) => usages.includes(id)) ? undefined : `lacks the extended key usage ${purpose}`;
    });
  }
  return new Map([...problems, ...nameProblems(leaf, use)]);
}

/** The host names and addresses of a certificate for which its successor is not valid. */
export function lostNames({ chain: [before] }: Certificates, { chain: [after] }: Certificates): string[] {
  if (before === undefined || after === undefined) return [];
  // A wildcard is not a host name, so it is compared as text.
  const kept = new Set(namesOf(after));
  return namesOf(before).filter((name) => !kept.has(name) && !isFor(after, name));
}

/** Node quotes a name with special characters, and escapes its commas. Such a name is no host name. */
const namesOf = ({ subjectAltName = "" }: X509Certificate): string[] =>
  subjectAltName.split(", ").flatMap((entry) => /^(?:DNS|IP Address):([^"]+)$/.exec(entry)?.[1]?.toLowerCase() ?? []);

function* nameProblems(leaf: X509Certificate, use: CertificateUse): Generator<[string, string]> {
  const { hosts = [], allowedCommonNames, allowedHostnames } = use;
  for (const host of hosts) {
    // Node falls back to the common name if a certificate has no DNS names.
    const match = isIP(host) === 0 ? leaf.checkHost(host) : leaf.checkIP(host);
    if (match === undefined) yield [`host ${host}`, `the certificate is not for ${host}, which this member advertises`];
  }
  const commonName = [leaf.toLegacyObject().subject?.CN ?? ""].flat().at(-1)!;
  if (allowedCommonNames !== undefined && !isOneOf(allowedCommonNames, commonName))
    yield ["common name", `the certificate has the common name ${JSON.stringify(commonName)}, which --peer-cert-allowed-cn does not allow`];
  if (allowedHostnames !== undefined && !partsOf(allowedHostnames).some((name) => isFor(leaf, name)))
    yield ["allowed host", "the certificate has no name that --peer-cert-allowed-hostname allows"];
}

/** All paths from a certificate to one of the authorities, which may be an intermediate one or the certificate itself. */
function pathsOf(one: X509Certificate, sent: readonly X509Certificate[], authorities: readonly X509Certificate[]): X509Certificate[][] {
  if (authorities.some(({ fingerprint256 }) => fingerprint256 === one.fingerprint256)) return [[one]];
  const isIssuer = (issuer: X509Certificate): boolean => one.checkIssued(issuer) && one.verify(issuer.publicKey);
  const without = (issuer: X509Certificate): X509Certificate[] => sent.filter((other) => other !== issuer);
  const indirect = sent
    .filter((issuer) => issuer.ca && isIssuer(issuer))
    .flatMap((issuer) => pathsOf(issuer, without(issuer), authorities));
  return [...authorities.filter(isIssuer).map((issuer) => [issuer]), ...indirect].map((path) => [one, ...path]);
}
