/** When the certificates of a member expire, for its metrics and the incident report. */
import type { CertificateExpiry } from "../../core/replica/cluster/member-facts.ts";

interface HasCertificates {
  expiries(): readonly CertificateExpiry[];
}

/** One entry for each TLS setting of a member. Renewed files are reloaded first. */
export function certificatesInUse(of: {
  readonly tls: HasCertificates | undefined;
  readonly peerTls: HasCertificates | undefined;
}): readonly CertificateExpiry[] {
  const all = [...(of.tls?.expiries() ?? []), ...(of.peerTls?.expiries() ?? [])];
  // Incoming and outgoing peer connections may have their own certificates, but share the authorities.
  return [...new Map(all.map((one) => [one.setting, one])).values()];
}
