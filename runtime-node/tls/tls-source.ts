/**
 * The certificates in use. The files are checked with each connection, as in etcd, and periodically in between. A renewed certificate
 * applies to the next connection, and open ones continue. If the new files are invalid, or would break connections that the previous ones
 * allow, the previous ones stay in use. That is logged once, and reported with the expiries.
 */
import type { X509Certificate } from "node:crypto";
import { statSync } from "node:fs";
import type { SecureContextOptions, TLSSocket } from "node:tls";
import { errorCode } from "../../adapters/file-storage/file-system.ts";
import { chainOf } from "../../adapters/node-tls/certificate-guard.ts";
import type { CertificateExpiry } from "../../core/replica/cluster/member-facts.ts";
import { type CertificateUse, DATES, certificateProblems, lostNames } from "./certificate-checks.ts";
import { type TlsFile, type TlsFiles, type TlsMaterial, readTlsFiles, withCertificateOf } from "./tls-files.ts";

/** How often a refused certificate is checked again: it may have become valid, or the one in use may have expired. */
const RECHECK_MS = 1_000;

export type TlsLog = (level: "info" | "warn" | "error", message: string, details?: Record<string, unknown>) => void;

/** Returns the reason to refuse the authorities in a changed file, if there is one. */
export type AuthorityCheck = (authorities: readonly X509Certificate[]) => string | undefined;

export interface TlsSourceOptions {
  /** For the log: "clients" or "members". */
  readonly name: string;
  readonly files: TlsFiles;
  /** TLS versions and cipher suites. */
  readonly base: SecureContextOptions;
  /** Default: only the dates of a renewed certificate are checked. */
  readonly use?: CertificateUse;
  /** All sources of the member, to which this one adds itself. A certificate that one of them refuses is used by none. */
  readonly sources?: TlsSource[] | undefined;
  readonly log: TlsLog;
  readonly nowMs: () => number;
}

export class TlsSource {
  readonly #options: TlsSourceOptions;
  #material: TlsMaterial;
  /** State of the files when they were last read, whether they were valid or not. */
  #seen: string;
  /** The content of valid files that are not in use. */
  #pending: TlsMaterial | undefined;
  /** Set while the files are not in use. */
  #refused: { readonly reason: string; readonly atMs: number } | undefined;
  /** The `nextUpdate` of the last revocation list that was logged as out of date. */
  #loggedNextUpdate: number | undefined;
  #checkAuthorities: AuthorityCheck | undefined;

  /** @throws ConfigError for an unusable file */
  constructor(options: TlsSourceOptions) {
    this.#options = options;
    this.#seen = this.#fingerprint();
    this.#material = readTlsFiles(options.files, options.base, options.nowMs());
    options.sources?.push(this);
    this.#logWarnings();
    this.#logOutdatedList();
  }

  /** Options for the next connection. The same object as long as the files are unchanged. */
  current(): SecureContextOptions {
    this.refresh();
    return this.#material.options;
  }

  /** The authorities in use. */
  authorities(): readonly X509Certificate[] {
    return this.#material.authorities;
  }

  /** Refuses changed files whose authorities fail this check. */
  guardAuthorities(check: AuthorityCheck): void {
    this.#checkAuthorities = check;
  }

  /** When the certificates that the next connection would use expire. The first entry also says why changed files are not in use. */
  expiries(): readonly CertificateExpiry[] {
    this.refresh();
    const refused = this.#refused?.reason;
    return this.#material.expiries.map((one, at) => (at === 0 && refused !== undefined ? { ...one, refused } : one));
  }

  /** Checks the other side against the revocation lists. Call it before `getPeerX509Certificate`. @returns the reason to refuse it, or null */
  refuseRevoked(socket: TLSSocket): string | null {
    return this.#material.revocations?.refuse(chainOf(socket)) ?? null;
  }

  /** Reloads the files if one of them has changed, and logs a revocation list that has become out of date. */
  refresh(): void {
    this.#reload();
    this.#logOutdatedList();
  }

  #reload(): void {
    if (this.#pending === undefined && this.#fingerprint() === this.#seen) return;
    const { sources = [this], nowMs } = this.#options;
    const changed = sources.filter((one) => one.#read());
    if (changed.length === 0 && Math.abs(nowMs() - (this.#refused?.atMs ?? 0)) < RECHECK_MS) return;
    // All are judged before any is used, because clients and members often share one file.
    const offers = sources.flatMap((source) => {
      const material = source.#pending;
      if (material === undefined) return [];
      const { cert } = material.options;
      return { source, material, renewed: cert === source.#material.options.cert ? undefined : cert, reason: source.#regression(material) };
    });
    for (const { source, material, renewed, reason: own } of offers) {
      // The authorities are checked only now, because the result depends on what the other sources have just accepted.
      const reason =
        source.#checkAuthorities?.(material.authorities) ??
        own ??
        offers.find((one) => renewed !== undefined && one.renewed === renewed && one.reason !== undefined)?.reason;
      if (reason === undefined) source.#accept(material);
      else source.#refuse(material, reason, changed.includes(source));
    }
  }

  /** Reads the files if one of them has changed, and returns whether one has. */
  #read(): boolean {
    const seen = this.#fingerprint();
    if (seen === this.#seen) return false;
    this.#seen = seen;
    const { files, base, nowMs } = this.#options;
    try {
      this.#pending = readTlsFiles(files, base, nowMs());
    } catch (error) {
      this.#pending = undefined;
      // The error has paths, which not every reader of the report may see.
      this.#refused = { reason: "they are incomplete or invalid, and the member's log says why", atMs: nowMs() };
      this.#logRefusal((error as Error).message);
    }
    return true;
  }

  #accept(material: TlsMaterial): void {
    const { name, log } = this.#options;
    [this.#material, this.#pending, this.#refused] = [material, undefined, undefined];
    log("info", `reloaded the certificates for ${name}`, { ...material.certificate });
    this.#logWarnings();
  }

  #refuse(material: TlsMaterial, reason: string, isNew: boolean): void {
    this.#refused = { reason, atMs: this.#options.nowMs() };
    if (!isNew) return;
    this.#logRefusal(reason);
    // A revocation or a new authority must not wait for a usable certificate.
    const mixed = withCertificateOf(this.#material, material);
    if ((this.#checkAuthorities?.(mixed.authorities) ?? this.#regression(mixed)) === undefined) this.#material = mixed;
  }

  /**
   * The problems that the material in use does not have. One that it has too evidently does no harm in this set-up, and keeping an expired
   * certificate would help nobody.
   */
  #regression(material: TlsMaterial): string | undefined {
    const [before, after] = [this.#problemsOf(this.#material), this.#problemsOf(material)];
    const added = [...after].flatMap(([check, problem]) => (before.has(check) ? [] : problem));
    const lost = this.#options.use?.keepsNames === true ? lostNames(this.#material, material) : [];
    if (lost.length > 0)
      added.push(`the certificate no longer has ${lost.join(", ")}, which clients may use (to drop a name on purpose, restart the member)`);
    return added.length === 0 || before.has(DATES) ? undefined : added.join("; ");
  }

  #problemsOf(material: TlsMaterial): ReturnType<typeof certificateProblems> {
    const { use = { purposes: [] }, nowMs } = this.#options;
    return certificateProblems(material, use, nowMs());
  }

  #logRefusal(reason: string): void {
    const { name, log } = this.#options;
    log("error", `cannot use the changed certificates for ${name}, keeping the previous ones: ${reason}`);
  }

  #logWarnings(): void {
    const { name, use, log } = this.#options;
    for (const warning of this.#material.warnings) log("warn", warning);
    // Clients may use other names than the advertised ones, and report a refusal themselves.
    if (use?.isForMembers !== true) return;
    for (const [check, problem] of this.#problemsOf(this.#material))
      if (check !== DATES) log("warn", `other members may refuse the certificate for ${name}: ${problem}`);
  }

  #logOutdatedList(): void {
    const { files, log, nowMs } = this.#options;
    const nextUpdate = this.#material.revocations?.nextUpdate;
    if (nextUpdate === undefined || nextUpdate === this.#loggedNextUpdate || nextUpdate >= nowMs()) return;
    this.#loggedNextUpdate = nextUpdate;
    const what = `a revocation list in --${files.crl!.flag} ${JSON.stringify(files.crl!.path)}`;
    const effect = "Its certificates are still refused, but later revocations are unknown here. Replace the file";
    log("warn", `${what} is out of date since ${new Date(nextUpdate).toISOString()}. ${effect}`);
  }

  /** Identifies the state of the files. It also changes if a symbolic link is switched to another file, as Kubernetes does with secrets. */
  #fingerprint(): string {
    const { cert, key, ca, crl } = this.#options.files;
    return [cert, key, ca, crl].map((file) => (file === undefined ? "" : stateOf(file))).join(" ");
  }
}

/** Problems with a file are reported when it is read. */
function stateOf({ path }: TlsFile): string {
  try {
    const { dev, ino, size, mtimeNs, ctimeNs } = statSync(path, { bigint: true });
    return `${dev}:${ino}:${size}:${mtimeNs}:${ctimeNs}`;
  } catch (error) {
    return errorCode(error) ?? String(error);
  }
}
