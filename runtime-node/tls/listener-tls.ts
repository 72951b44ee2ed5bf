/** TLS of a client listener: the server's certificates, whether clients need one, and which clients are refused. */
import type { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import type { SecureContextOptions, TLSSocket } from "node:tls";
import type { GuardedTls } from "../../adapters/node-tls/certificate-guard.ts";
import type { CertificateExpiry } from "../../core/replica/cluster/member-facts.ts";
import type { Settings } from "../config/settings.ts";
import { commonNameOf, isNamedAny, isTls } from "./certificate-names.ts";
import type { AuthorityCheck, TlsSource } from "./tls-source.ts";

export class ListenerTls implements GuardedTls {
  /** Whether clients without a certificate from a trusted authority are refused. */
  readonly requiresCertificate: boolean;
  readonly checksChain: boolean;
  readonly #source: TlsSource;
  readonly #allowedHostnames: string | undefined;
  readonly #namesAreUsers: boolean;
  readonly #names = new WeakMap<Socket, string>();

  constructor(source: TlsSource, settings: Settings) {
    this.#source = source;
    // As in etcd, configuring authorities implies that clients need a certificate.
    this.requiresCertificate = settings["client-cert-auth"] || settings["trusted-ca-file"] !== undefined;
    this.checksChain = settings["client-crl-file"] !== undefined;
    this.#allowedHostnames = settings["client-cert-allowed-hostname"];
    this.#namesAreUsers = settings["client-cert-auth"];
  }

  /** The common name of a client's certificate, if it is used as the user name. @param socket plain or TLS */
  certificateNameOf(socket: Socket): string | undefined {
    if (!this.#namesAreUsers || !isTls(socket)) return undefined;
    let name = this.#names.get(socket);
    if (name === undefined) this.#names.set(socket, (name = commonNameOf(socket)));
    return name;
  }

  /** Options for the next connection. The same object as long as the files are unchanged. */
  current(): SecureContextOptions {
    return this.#source.current();
  }

  /** The authorities for the certificates of clients. */
  authorities(): readonly X509Certificate[] {
    return this.#source.authorities();
  }

  /** See `TlsSource.guardAuthorities`. */
  guardAuthorities(check: AuthorityCheck): void {
    this.#source.guardAuthorities(check);
  }

  /** See `TlsSource.expiries`. */
  expiries(): readonly CertificateExpiry[] {
    return this.#source.expiries();
  }

  /** Reloads certificates whose files have changed. */
  refresh(): void {
    this.#source.refresh();
  }

  /** Checks a client with a valid certificate. @returns the reason to refuse it, or null */
  refuse(socket: TLSSocket): string | null {
    const revoked = this.#source.refuseRevoked(socket);
    if (revoked !== null) return revoked;
    const names = this.#allowedHostnames;
    if (names === undefined || isNamedAny(socket, names)) return null;
    return `the client's certificate is not for ${names} (--client-cert-allowed-hostname)`;
  }
}
