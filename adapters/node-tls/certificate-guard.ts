/**
 * Decides which certificates a TLS server accepts. Node leaves that to OpenSSL, with two results that surprise people whose certificates
 * work with etcd:
 *
 * - The authority of a certificate must be trusted up to its root. Node has an option against that, but its servers do not pass it on.
 * - Extensions that are older than the extended key usage can exclude a certificate: see certificate-path.ts.
 *
 * Both are changed by way of properties of Node that it does not document. If one of them does not exist, certificates are refused that
 * would be accepted otherwise, never the reverse.
 */
import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, SecureContextOptions, Server, TLSSocket } from "node:tls";
import { isClientOf } from "./certificate-path.ts";
import { trustPartialChains, deferVerification, isVerificationDeferred } from "../node-internals/node-internals.ts";

export interface GuardedTls {
  /** Settings for the next connection. Returns the same object until the certificates change. */
  current(): SecureContextOptions;
  /** Whether clients must present a valid certificate. */
  readonly requiresCertificate: boolean;
  /** @returns why a valid certificate is rejected. null: it is accepted */
  refuse(socket: TLSSocket): string | null;
}

/**
 * Closes connections that the settings do not allow, before anything is read from them, and uses renewed certificates from the next one on.
 * @param server has its listeners for secure connections, and was created with `requestCert` and `rejectUnauthorized` if clients need a
 *   certificate
 * @param onRefused has to close the connection
 */
export function guardCertificates(server: Server, tls: GuardedTls, onRefused: (socket: TLSSocket, reason: string) => void): void {
  let used = tls.current();
  trustPartialChains(server, used);
  server.prependListener("connection", () => {
    const now = tls.current();
    if (now === used) return;
    server.setSecureContext((used = now));
    trustPartialChains(server, used);
  });
  if (tls.requiresCertificate) deferVerification(server);
  const takers = server.listeners("secureConnection") as ((socket: TLSSocket) => void)[];
  server.removeAllListeners("secureConnection");
  server.on("secureConnection", (socket) => {
    const reason = (tls.requiresCertificate ? problemOf(socket, used) : null) ?? tls.refuse(socket);
    if (reason !== null) return onRefused(socket, reason);
    for (const take of takers) take.call(server, socket);
  });
}

/** @returns the problem of the client's certificate, as OpenSSL names it; null if it is accepted */
function problemOf(socket: TLSSocket, options: SecureContextOptions): string | null {
  if (socket.authorized || !isVerificationDeferred(socket)) return null; // otherwise Node has decided
  const problem = String(socket.authorizationError);
  return problem === "INVALID_PURPOSE" && isAccepted(socket, options) ? null : problem;
}

/** By settings: their authorities, and the fingerprints of accepted certificates, since a resumed session has no others than the client's. */
const known = new WeakMap<SecureContextOptions, { readonly trusted: readonly X509Certificate[]; readonly accepted: Set<string> }>();

function isAccepted(socket: TLSSocket, options: SecureContextOptions): boolean {
  const [client, ...sent] = chainOf(socket);
  if (client === undefined) return false;
  let entry = known.get(options);
  if (entry === undefined) {
    const trusted = [options.ca ?? []].flat().map((one) => new X509Certificate(one));
    known.set(options, (entry = { trusted, accepted: new Set() }));
  }
  if (socket.isSessionReused()) return entry.accepted.has(client.fingerprint256) && Date.parse(client.validTo) >= Date.now();
  if (!isClientOf(entry.trusted, client, sent, Date.now())) return false;
  entry.accepted.add(client.fingerprint256);
  return true;
}

/**
 * The client's certificate, then others that it has sent. It has to be called before `getPeerX509Certificate`, which takes the others away from
 * the connection.
 */
function chainOf(socket: TLSSocket): X509Certificate[] {
  const chain: X509Certificate[] = [];
  let next: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
  while (next?.raw !== undefined) {
    chain.push(new X509Certificate(next.raw));
    next = next.issuerCertificate === next ? undefined : next.issuerCertificate;
  }
  return chain;
}
