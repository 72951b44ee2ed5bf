/** TLS between members: their certificates, and which ones are accepted. */
import type { X509Certificate } from "node:crypto";
import type { SecureContextOptions, TLSSocket } from "node:tls";
import type { PeerTls } from "../../adapters/tcp-transport/peer-tls.ts";
import type { CertificateExpiry } from "../../core/replica/cluster/member-facts.ts";
import type { Settings } from "../config/settings.ts";
import { commonNameOf, isNamedAny, isOneOf } from "./certificate-names.ts";
import type { AuthorityCheck, TlsSource } from "./tls-source.ts";

export class MemberTls implements PeerTls {
  readonly requiresCertificate: boolean;
  readonly checksChain: boolean;
  readonly verifiesServer: boolean;
  readonly #source: TlsSource;
  readonly #client: TlsSource;
  readonly #commonNames: string | undefined;
  readonly #hostnames: string | undefined;

  /**
   * @param client the certificate for connections to other members, which may be the same source
   * @param isSelfMade whether members use self-signed certificates (`--peer-auto-tls`), which do not prove an identity
   */
  constructor({ source, client = source }: { source: TlsSource; client?: TlsSource | undefined }, settings: Settings, isSelfMade: boolean) {
    this.#source = source;
    this.#client = client;
    // As in etcd, configuring authorities implies that other members need a certificate.
    this.requiresCertificate = settings["peer-client-cert-auth"] || settings["peer-trusted-ca-file"] !== undefined;
    this.checksChain = settings["peer-crl-file"] !== undefined;
    this.verifiesServer = !isSelfMade;
    this.#commonNames = settings["peer-cert-allowed-cn"];
    this.#hostnames = settings["peer-cert-allowed-hostname"];
  }

  current(): SecureContextOptions {
    return this.#source.current();
  }

  asClient(): SecureContextOptions {
    this.refresh(); // `refuse` uses the lists of the other source
    return this.#client.current();
  }

  /** The authorities for the certificates of members. */
  authorities(): readonly X509Certificate[] {
    return this.#source.authorities();
  }

  /** See `TlsSource.guardAuthorities`. */
  guardAuthorities(check: AuthorityCheck): void {
    for (const source of [this.#source, this.#client]) source.guardAuthorities(check);
  }

  /** See `TlsSource.expiries`. */
  expiries(): readonly CertificateExpiry[] {
    return [...new Set([this.#source, this.#client])].flatMap((source) => source.expiries());
  }

  /** Reloads certificates whose files have changed. */
  refresh(): void {
    this.#source.refresh();
    if (this.#client !== this.#source) this.#client.refresh();
  }

  refuse(socket: TLSSocket): string | null {
    const revoked = this.#source.refuseRevoked(socket);
    if (revoked !== null) return revoked;
    const [names, hosts] = [this.#commonNames, this.#hostnames];
    const name = commonNameOf(socket);
    if (names !== undefined && !isOneOf(names, name))
      return `the certificate has the common name ${JSON.stringify(name)}, not ${names} (--peer-cert-allowed-cn)`;
    if (hosts !== undefined && !isNamedAny(socket, hosts)) return `the certificate is not for ${hosts} (--peer-cert-allowed-hostname)`;
    return null;
  }
}
