/**
 * Refuses revoked certificates. The lists are not given to OpenSSL, which would refuse every certificate while a list is past its
 * `nextUpdate`, is dated in the future, or is missing for one authority. As in etcd, a list is trusted like the other files of the settings,
 * so its signature is not checked.
 */
import type { X509Certificate } from "node:crypto";
import { PATH_MAX } from "../../adapters/node-tls/certificate-path.ts";
import { type RevocationList, listingOf } from "./revocation-list.ts";

/** OpenSSL's names for these refusals. */
const REVOKED = "CERT_REVOKED";
const NO_ISSUER = "UNABLE_TO_GET_ISSUER_CERT";

export class RevocationCheck {
  /** The earliest `nextUpdate` of the lists, in milliseconds since 1970. */
  readonly nextUpdate: number;
  readonly #lists: readonly RevocationList[];
  readonly #authorities: readonly X509Certificate[];
  /** The intermediate certificates of accepted connections, by fingerprint, since a resumed session carries only the leaf certificate. */
  readonly #intermediates = new Map<string, X509Certificate>();

  constructor(lists: readonly RevocationList[], authorities: readonly X509Certificate[]) {
    this.#lists = lists;
    this.#authorities = authorities;
    this.nextUpdate = Math.min(...lists.map(({ nextUpdate }) => nextUpdate));
  }

  /**
   * @param chain what the other side has sent, leaf first, after OpenSSL has verified it
   * @returns the reason to refuse it, or null
   */
  refuse([leaf, ...sent]: readonly X509Certificate[]): string | null {
    const path = leaf === undefined ? [] : this.#pathOf(leaf, sent);
    if (path.some((one) => this.#isListed(one, one === leaf))) return REVOKED;
    if (!path.some((one) => this.#isAuthority(one))) return NO_ISSUER;
    for (const one of path.slice(1)) if (!this.#isAuthority(one)) this.#intermediates.set(one.fingerprint256, one);
    return null;
  }

  /** Follows signatures, not names: the other side could send a look-alike of a revoked intermediate certificate. */
  #pathOf(leaf: X509Certificate, sent: readonly X509Certificate[]): X509Certificate[] {
    const intermediates = [...sent, ...this.#intermediates.values()].filter(({ ca }) => ca);
    const path = [leaf];
    for (let last = leaf; path.length < PATH_MAX;) {
      // Above an authority, only other authorities count.
      const candidates = this.#isAuthority(last) ? this.#authorities : [...this.#authorities, ...intermediates];
      const issuer = candidates.find((one) => !path.includes(one) && last.checkIssued(one) && last.verify(one.publicKey));
      if (issuer === undefined) break;
      path.push((last = issuer));
    }
    return path;
  }

  #isAuthority({ fingerprint256 }: X509Certificate): boolean {
    return this.#authorities.some((one) => one.fingerprint256 === fingerprint256);
  }

  #isListed(certificate: X509Certificate, isLeaf: boolean): boolean {
    const { issuer, serial } = listingOf(certificate);
    const own = this.#lists.filter((list) => list.issuer === issuer);
    // etcd ignores the issuer, so a list that works there may have another name than the authority.
    const lists = own.length === 0 && isLeaf ? this.#lists : own;
    return lists.some(({ serials }) => serials.has(serial));
  }
}
