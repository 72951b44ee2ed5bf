/**
 * Reads a certificate revocation list. Node cannot, and `@peculiar/x509` is too slow to load with every start and has to be imported
 * asynchronously. Source: RFC 5280 sections 4.1 and 5.1
 */
import type { X509Certificate } from "node:crypto";
import { type DerValue, derValues, signedFields } from "../../adapters/node-tls/der.ts";

const TAG = { integer: 0x02, utcTime: 0x17, generalizedTime: 0x18, sequence: 0x30, certificateVersion: 0xa0 } as const;

export interface RevocationList {
  /** Comparable with that of `listingOf`. */
  readonly issuer: string;
  /** In hexadecimal. */
  readonly serials: ReadonlySet<string>;
  /** When its issuer promised the next list, in milliseconds since 1970. Infinite if it did not. */
  readonly nextUpdate: number;
}

/** @param der a list that OpenSSL has accepted */
export function parseRevocationList(der: Buffer): RevocationList {
  const fields = signedFields(der);
  const hasVersion = fields[0]!.tag === TAG.integer;
  const [_algorithm, issuer, _thisUpdate, ...optional] = fields.slice(hasVersion ? 1 : 0);
  const nextUpdate = optional.find(({ tag }) => tag === TAG.utcTime || tag === TAG.generalizedTime);
  const revoked = optional.find(({ tag }) => tag === TAG.sequence);
  const entries = revoked === undefined ? [] : derValues(revoked.content);
  return {
    issuer: comparableName(issuer!),
    serials: new Set(entries.map(({ content }) => derValues(content)[0]!.content.toString("hex"))),
    nextUpdate: nextUpdate === undefined ? Infinity : timeOf(nextUpdate),
  };
}

/** How a list would name a certificate. */
export function listingOf({ raw }: X509Certificate): { readonly issuer: string; readonly serial: string } {
  const fields = signedFields(raw);
  const hasVersion = fields[0]!.tag === TAG.certificateVersion;
  const [serial, _algorithm, issuer] = fields.slice(hasVersion ? 1 : 0);
  return { issuer: comparableName(issuer!), serial: serial!.content.toString("hex") };
}

/** Ignores string types, case, spaces and order, because some tools encode the name of an authority anew for its lists. */
function comparableName(name: DerValue): string {
  const attributes = derValues(name.content).flatMap(({ content }) => derValues(content));
  const texts = attributes.map(({ content }) => {
    const [type, value] = derValues(content);
    // The wide string types pad ASCII with zeros.
    const text = value!.content.toString().replaceAll("\0", "").replaceAll(/\s/g, "");
    return `${type!.content.toString("hex")}=${text.toLowerCase()}`;
  });
  return texts.toSorted().join("\n");
}

function timeOf({ tag, content }: DerValue): number {
  const text = content.toString("latin1");
  const century = Number(text.slice(0, 2)) < 50 ? "20" : "19";
  const digits = tag === TAG.utcTime ? century + text : text;
  const time = Date.parse(digits.replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)/, "$1-$2-$3T$4:$5:$6"));
  // The date is only reported, so an unusual one is no reason to refuse the list.
  return Number.isNaN(time) ? Infinity : time;
}
