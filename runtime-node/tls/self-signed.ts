/**
 * Self-signed certificates for experiments (`--auto-tls`). Connections are encrypted, but clients cannot verify the server unless they get
 * the certificate. They are stored in the data directory, where etcd keeps its own, and replaced when they have expired.
 */
import { X509Certificate, createPrivateKey } from "node:crypto";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { makeFolder } from "../make-folder.ts";
import { inheritOwner } from "../member-files.ts";

const YEAR_MS = 365 * 24 * 3_600_000;
const LOCAL = ["localhost", "127.0.0.1", "::1"];

export interface SelfSignedOptions {
  /** Created if it does not exist. */
  readonly directory: string;
  /** Names and addresses of the server; `0.0.0.0` and `::` stand for all addresses of this machine. */
  readonly hosts: readonly string[];
  readonly validYears: number;
  readonly nowMs: number;
}

export interface SelfSigned {
  readonly cert: string;
  readonly key: string;
  /** Whether it was created by this call. */
  readonly isNew: boolean;
}

/** Finds or creates a certificate. @returns the paths of certificate and key @throws the system's error if they cannot be written */
export async function selfSigned(options: SelfSignedOptions): Promise<SelfSigned> {
  const { directory, nowMs } = options;
  const [cert, key] = [join(directory, "cert.pem"), join(directory, "key.pem")];
  if (isUsable(cert, key, nowMs)) return { cert, key, isNew: false };
  const made = await make(options);
  makeFolder(directory, 0o700, inheritOwner);
  for (const [path, text] of [
    [key, made.key],
    [cert, made.cert],
  ] as const) {
    writeFileSync(`${path}.new`, text, { mode: 0o600 });
    inheritOwner(`${path}.new`);
    renameSync(`${path}.new`, path);
  }
  return { cert, key, isNew: true };
}

function isUsable(cert: string, key: string, nowMs: number): boolean {
  try {
    const found = new X509Certificate(readFileSync(cert));
    return Date.parse(found.validTo) > nowMs && found.checkPrivateKey(createPrivateKey(readFileSync(key)));
  } catch {
    return false; // missing or damaged, so it is replaced
  }
}

async function make({ hosts, validYears, nowMs }: SelfSignedOptions): Promise<{ cert: string; key: string }> {
  // The library requires this import before it. Both are loaded only when needed.
  await import("reflect-metadata");
  const x509 = await import("@peculiar/x509");
  const keys = await crypto.subtle.generateKey({ name: "ECDSA", namedCurve: "P-256" }, true, ["sign", "verify"]);
  const names = [...new Set([...LOCAL, ...hosts.flatMap(namesOf)])];
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: "O=quorate",
    notBefore: new Date(nowMs),
    notAfter: new Date(nowMs + validYears * YEAR_MS),
    keys,
    signingAlgorithm: { name: "ECDSA", hash: "SHA-256" },
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth]),
      new x509.SubjectAlternativeNameExtension(
        names.map((value) => ({ type: isIP(value) === 0 ? ("dns" as const) : ("ip" as const), value })),
      ),
    ],
  });
  const key = Buffer.from(await crypto.subtle.exportKey("pkcs8", keys.privateKey));
  return {
    cert: `${certificate.toString("pem")}\n`,
    key: createPrivateKey({ key, format: "der", type: "pkcs8" }).export({ type: "pkcs8", format: "pem" }) as string,
  };
}

function namesOf(host: string): string[] {
  if (host !== "0.0.0.0" && host !== "::") return [host];
  return Object.values(networkInterfaces()).flatMap((list) => (list ?? []).map(({ address }) => address.replace(/%.*$/, "")));
}
