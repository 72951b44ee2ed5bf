/** Keeps clients off the peer port, where every accepted certificate can read and change all data. */
import type { X509Certificate } from "node:crypto";
import { ConfigError } from "../config/config-error.ts";
import type { Settings } from "../config/settings.ts";
import type { ListenerTls } from "./listener-tls.ts";
import type { MemberTls } from "./member-tls.ts";

/**
 * Checks the authorities now, and whenever their files change.
 * @throws ConfigError if the peer port would accept the certificates that identify clients
 */
export function checkClientsAreNoPeers(settings: Settings, clients: ListenerTls | undefined, members: MemberTls | undefined): void {
  const isRestricted = (settings["peer-cert-allowed-cn"] ?? settings["peer-cert-allowed-hostname"]) !== undefined;
  if (isRestricted || settings["listen-peer-urls"] === undefined || clients === undefined || members === undefined) return;
  const conflict = describeConflict(clients.authorities(), members.authorities());
  if (conflict !== undefined) throw new ConfigError(conflict);
  clients.guardAuthorities((changed) => describeConflict(changed, members.authorities()));
  members.guardAuthorities((changed) => describeConflict(clients.authorities(), changed));
}

function describeConflict(ofClients: readonly X509Certificate[], ofMembers: readonly X509Certificate[]): string | undefined {
  const shared = findSharedAuthority(ofClients, ofMembers);
  if (shared === undefined) return undefined;
  return (
    `--trusted-ca-file and --peer-trusted-ca-file both accept certificates from ${shared.subject.replaceAll("\n", ", ")}, ` +
    "so any client could act as a member: set --peer-cert-allowed-cn to the common names of the members' certificates, " +
    "separated by commas, or give the members an authority of their own"
  );
}

/** An authority for clients that members trust too: itself, in a renewed form, or through its issuer. */
function findSharedAuthority(ofClients: readonly X509Certificate[], ofMembers: readonly X509Certificate[]): X509Certificate | undefined {
  return ofClients.find((one) => ofMembers.some(({ publicKey }) => one.publicKey.equals(publicKey) || one.verify(publicKey)));
}
