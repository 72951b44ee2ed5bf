/**
 * The certificates in use. The files are checked with each connection, as in etcd, and periodically in between. A renewed certificate
 * applies to the next connection, and open ones continue. If the new files are invalid, that is logged once, and the previous ones stay in
 * use.
 */
import { statSync } from "node:fs";
import type { SecureContextOptions } from "node:tls";
import { errorCode } from "../../adapters/file-storage/file-system.ts";
import type { CertificateExpiry } from "../../core/replica/member-facts.ts";
import { type TlsFile, type TlsFiles, type TlsMaterial, readTlsFiles } from "./tls-files.ts";

export type TlsLog = (level: "info" | "warn" | "error", message: string, details?: Record<string, unknown>) => void;

export interface TlsSourceOptions {
  /** For the log: "clients" or "members". */
  readonly name: string;
  readonly files: TlsFiles;
  /** TLS versions and cipher suites. */
  readonly base: SecureContextOptions;
  readonly log: TlsLog;
  readonly nowMs: () => number;
}

export class TlsSource {
  readonly #options: TlsSourceOptions;
  #material: TlsMaterial;
  /** State of the files when they were last read, whether they were valid or not. */
  #seen: string;

  /** @throws ConfigError for an unusable file */
  constructor(options: TlsSourceOptions) {
    this.#options = options;
    this.#seen = this.#fingerprint();
    this.#material = readTlsFiles(options.files, options.base, options.nowMs());
    for (const warning of this.#material.warnings) options.log("warn", warning);
  }

  /** Options for the next connection. The same object as long as the files are unchanged. */
  current(): SecureContextOptions {
    this.refresh();
    return this.#material.options;
  }

  /** When the certificates that the next connection would use expire. */
  expiries(): readonly CertificateExpiry[] {
    this.refresh();
    return this.#material.expiries;
  }

  /** Reloads the files if one of them has changed. */
  refresh(): void {
    const seen = this.#fingerprint();
    if (seen === this.#seen) return;
    this.#seen = seen;
    const { files, base, name, log, nowMs } = this.#options;
    try {
      this.#material = readTlsFiles(files, base, nowMs());
    } catch (error) {
      log("error", `cannot use the changed certificates for ${name}, keeping the previous ones: ${(error as Error).message}`);
      return;
    }
    log("info", `reloaded the certificates for ${name}`, this.#material.certificate === undefined ? {} : { ...this.#material.certificate });
    for (const warning of this.#material.warnings) log("warn", warning);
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
