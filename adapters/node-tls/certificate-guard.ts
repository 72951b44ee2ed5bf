/**
 * Decides which client certificates a TLS server accepts. OpenSSL rejects two kinds that work with etcd:
 *
 * - Those whose CA is trusted but is not a root. Node has an option for this, which its servers ignore.
 * - Those excluded by legacy extensions that predate extended key usage: see certificate-path.ts.
 *
 * Both workarounds use undocumented properties of Node. If one is missing, verification fails closed.
 */
import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, SecureContextOptions, Server, TLSSocket } from "node:tls";
import { isClientOf } from "./certificate-path.ts";
import { beforeVerification, trustPartialChains, deferVerification, isVerificationDeferred } from "../node-internals/node-internals.ts";

export interface GuardedTls {
  /** Settings for the next connection. Returns the same object until the certificates change. */
  current(): SecureContextOptions;
  /** Whether clients must present a valid certificate. */
  readonly requiresCertificate: boolean;
  /** Whether `refuse` calls `chainOf`, for which the chain of every client has to be kept. */
  readonly checksChain?: boolean;
  /** @returns why a valid certificate is rejected. null: it is accepted */
  refuse(socket: TLSSocket): string | null;
}

/** From the end of a handshake until the connection is accepted or refused. */
const keptChains = new WeakMap<TLSSocket, readonly X509Certificate[]>();

/**
 * Closes disallowed connections before anything is read from them, and applies renewed certificates to new connections.
 * @param server already has its `secureConnection` listeners, and `requestCert` and `rejectUnauthorized` if clients need a certificate
 * @param onRefused must close the connection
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
  if (tls.checksChain) beforeVerification(server, (socket) => keptChains.set(socket, chainOf(socket)));
  const takers = server.listeners("secureConnection") as ((socket: TLSSocket) => void)[];
  server.removeAllListeners("secureConnection");
  server.on("secureConnection", (socket) => {
    const reason = (tls.requiresCertificate ? problemOf(socket, used) : null) ?? tls.refuse(socket);
    keptChains.delete(socket);
    if (reason !== null) return onRefused(socket, reason);
    for (const take of takers) take.call(server, socket);
  });
}

/** @returns OpenSSL's verification error for the client's certificate; null if it is accepted */
function problemOf(socket: TLSSocket, options: SecureContextOptions): string | null {
  if (socket.authorized || !isVerificationDeferred(socket)) return null; // otherwise Node has decided
  const problem = String(socket.authorizationError);
  return problem === "INVALID_PURPOSE" && isAccepted(socket, options) ? null : problem;
}

/** Caches the trusted CAs and the fingerprints of accepted certificates, since a resumed session carries only the leaf certificate. */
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

/** The other side's certificate chain, leaf first. Call it before `getPeerX509Certificate`, which removes the rest of the chain. */
export function chainOf(socket: TLSSocket): readonly X509Certificate[] {
  const kept = keptChains.get(socket);
  if (kept !== undefined) return kept;
  const chain: X509Certificate[] = [];
  let next: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
  while (next?.raw !== undefined) {
    chain.push(new X509Certificate(next.raw));
    next = next.issuerCertificate === next ? undefined : next.issuerCertificate;
  }
  return chain;
}
