/** Reads names from the certificate of the other side of a connection. */
import type { X509Certificate } from "node:crypto";
import { type Socket, isIP } from "node:net";
import type { TLSSocket } from "node:tls";

export function isTls(socket: Socket): socket is TLSSocket {
  return (socket as Partial<TLSSocket>).encrypted === true;
}

/** Whether a host name or IP address is one of the certificate's alternative names, which may contain wildcards. */
export function isFor(certificate: X509Certificate, name: string): boolean {
  return isIP(name) === 0 ? certificate.checkHost(name, { subject: "never" }) !== undefined : certificate.checkIP(name) !== undefined;
}

/** The common name of the certificate's subject. As in Go, the last one if there are several. Empty if there is none. */
export function commonNameOf(socket: TLSSocket): string {
  // Node's types allow only one name.
  const name: unknown = socket.getPeerCertificate().subject?.CN;
  const last: unknown = Array.isArray(name) ? name.at(-1) : name;
  return typeof last === "string" ? last : "";
}

/** Whether the certificate is for one of several host names or IP addresses, separated by commas. */
export function isNamedAny(socket: TLSSocket, names: string): boolean {
  const certificate = socket.getPeerX509Certificate();
  return certificate !== undefined && partsOf(names).some((name) => isFor(certificate, name));
}

/** Whether a common name is one of several, separated by commas. One that contains commas itself can be allowed alone. */
export function isOneOf(names: string, commonName: string): boolean {
  return names === commonName || partsOf(names).includes(commonName);
}

/** Splits a list of names at its commas. */
export const partsOf = (names: string): string[] =>
  names
    .split(",")
    .map((name) => name.trim())
    .filter((name) => name !== "");
