/**
 * Reads certificates, keys, authorities and revocation lists, and checks them before they are used. Errors name the flag, the file and the
 * problem. An invalid renewed file never replaces a working one.
 */
import { type KeyObject, X509Certificate, createPrivateKey } from "node:crypto";
import { type SecureContextOptions, createSecureContext } from "node:tls";
import type { CertificateExpiry } from "../../core/replica/cluster/member-facts.ts";
import { ConfigError } from "../config/config-error.ts";
import type { Certificates } from "./certificate-checks.ts";
import { type PemBlock, derAsPem, isDer, pemAsDer, pemBlocks } from "./pem.ts";
import { RevocationCheck } from "./revocation-check.ts";
import { type RevocationList, parseRevocationList } from "./revocation-list.ts";
import { readNamedFile } from "../standard-streams.ts";

/** A file, and the name of its flag without dashes. */
export interface TlsFile {
  readonly flag: string;
  readonly path: string;
}

export interface TlsFiles {
  /** The certificate of this side, followed by intermediate certificates. */
  readonly cert?: TlsFile | undefined;
  readonly key?: TlsFile | undefined;
  /** Authorities whose certificates are accepted from the other side. */
  readonly ca?: TlsFile | undefined;
  /** Certificates that these authorities have revoked. */
  readonly crl?: TlsFile | undefined;
}

export interface TlsMaterial extends Certificates {
  readonly options: SecureContextOptions;
  /** Set if there is a file of revocation lists. */
  readonly revocations: RevocationCheck | undefined;
  /** Problems that are not errors, such as an expired certificate. */
  readonly warnings: readonly string[];
  /** For the certificate file and the file of authorities, the certificate that expires first. */
  readonly expiries: readonly CertificateExpiry[];
  /** The certificate of this side, for the log. */
  readonly certificate?: { readonly subject: string; readonly validTo: string };
}

/**
 * Reads and checks the files.
 * @param base options of every connection: versions, cipher suites
 * @throws ConfigError for the first unusable file
 */
export function readTlsFiles(files: TlsFiles, base: SecureContextOptions, nowMs: number): TlsMaterial {
  const options: SecureContextOptions = { ...base };
  const warnings: string[] = [];
  const expiries: CertificateExpiry[] = [];
  let chain: readonly X509Certificate[] = [];
  let authorities: readonly X509Certificate[] = [];
  let leaf: X509Certificate | undefined;
  let revocations: RevocationCheck | undefined;
  const found = files.cert === undefined ? [] : certificatesOf(files.cert);
  const key = files.key === undefined ? undefined : privateKey(files.key);
  if (files.cert !== undefined) {
    leaf = key === undefined ? found[0]! : found.find((one) => one.checkPrivateKey(key));
    if (leaf === undefined)
      throw refusal(files.key!, `which is not the key of the certificate in --${files.cert.flag} ${quoted(files.cert.path)}`);
    chain = chainOf(leaf, found);
    options.cert = chain.join("");
    warnings.push(...ageOf(leaf, files.cert, nowMs));
    expiries.push(firstToExpire(found, files.cert));
  }
  if (key !== undefined) options.key = key.export({ format: "pem", type: "pkcs8" });
  if (files.ca !== undefined) {
    authorities = certificatesOf(files.ca);
    options.ca = authorities.map((one) => one.toString());
    // As in Go: an intermediate authority is trusted without the one that issued its certificate. Servers of Node ignore the option.
    options.allowPartialTrustChain = true;
    warnings.push(...authorities.flatMap((one) => ageOf(one, files.ca!, nowMs)));
    revocations = files.crl && new RevocationCheck(revocationLists(files.crl), authorities);
    const nextUpdate = revocations?.nextUpdate ?? Infinity;
    const list = Number.isFinite(nextUpdate) ? { revocationList: { setting: files.crl!.flag, nextUpdate } } : {};
    expiries.push({ ...firstToExpire(authorities, files.ca), ...list });
  }
  try {
    createSecureContext(options);
  } catch (error) {
    const blamed = files.cert ?? files.ca;
    const why = `TLS does not accept: ${(error as Error).message}`;
    throw blamed === undefined ? new ConfigError(why) : refusal(blamed, `which ${why}`);
  }
  return {
    options,
    chain,
    authorities,
    revocations,
    warnings,
    expiries,
    ...(leaf === undefined ? {} : { certificate: { subject: lineOf(leaf.subject), validTo: leaf.validTo } }),
  };
}

/** The certificate and key of `own`, with the authorities and revocation lists of `rest`. */
export function withCertificateOf(own: TlsMaterial, rest: TlsMaterial): TlsMaterial {
  const { cert, key } = own.options;
  const expiries = [...own.expiries.slice(0, 1), ...rest.expiries.slice(1)];
  return { ...own, options: { ...rest.options, cert, key }, authorities: rest.authorities, revocations: rest.revocations, expiries };
}

const quoted = (text: string): string => JSON.stringify(text);
const refusal = ({ flag, path }: TlsFile, why: string): ConfigError => new ConfigError(`--${flag} is ${quoted(path)}, ${why}`);
/** Node separates the parts of a name with line breaks. A certificate that only has alternative names has no subject. */
const lineOf = (name: string | undefined): string => (name ?? "").split("\n").join(", ");

function read(file: TlsFile): { readonly content: Buffer; readonly blocks: PemBlock[] } {
  let content: Buffer;
  try {
    content = readNamedFile(file.path, "the certificates");
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === "ENOENT") throw refusal(file, "which does not exist");
    throw refusal(file, `which cannot be read: ${code === "EACCES" ? "permission denied" : message}`);
  }
  return { content, blocks: pemBlocks(content, (why) => refusal(file, `which ${why}`)) };
}

/** Orders certificates from the leaf up its issuer chain, then all others. TLS needs this order; a file can have any. */
function chainOf(leaf: X509Certificate, found: readonly X509Certificate[]): X509Certificate[] {
  const chain = [leaf];
  const others = found.filter((one) => one !== leaf);
  for (let last = leaf; ;) {
    const at = others.findIndex((one) => last.checkIssued(one));
    if (at < 0) return [...chain, ...others];
    chain.push((last = others.splice(at, 1)[0]!));
  }
}

function certificatesOf(file: TlsFile): X509Certificate[] {
  const { content, blocks } = read(file);
  const certificates = blocks.filter(({ label }) => /^(X509 |TRUSTED )?CERTIFICATE$/.test(label)).map(({ text }) => text);
  if (certificates.length === 0 && isDer(content)) certificates.push(derAsPem("CERTIFICATE", content));
  if (certificates.length === 0) throw refusal(file, `which contains no PEM certificate${insteadOf(blocks, content)}`);
  return certificates.map((text, at) => {
    try {
      return new X509Certificate(text);
    } catch (error) {
      throw refusal(file, `whose certificate ${at + 1} cannot be read: ${(error as Error).message}`);
    }
  });
}

function privateKey(file: TlsFile): KeyObject {
  const { content, blocks } = read(file);
  const block = blocks.find(({ label }) => label.endsWith("PRIVATE KEY"));
  if (block === undefined && !isDer(content)) throw refusal(file, `which contains no PEM private key${insteadOf(blocks, content)}`);
  if (block !== undefined && (block.label.startsWith("ENCRYPTED") || /^Proc-Type: *4, *ENCRYPTED/m.test(block.text)))
    throw refusal(file, "which is encrypted: use a key without a passphrase, such as one that openssl pkey -in FILE -out NEW writes");
  // DER has no label for the key type.
  const forms =
    block === undefined ? ["PRIVATE KEY", "EC PRIVATE KEY", "RSA PRIVATE KEY"].map((label) => derAsPem(label, content)) : [block.text];
  let problem: unknown;
  for (const form of forms) {
    try {
      return createPrivateKey(form);
    } catch (error) {
      problem ??= error;
    }
  }
  throw refusal(file, `whose private key cannot be read: ${(problem as Error).message}`);
}

/** Describes the unexpected content of a file, if it is recognised. */
function insteadOf(blocks: readonly PemBlock[], content: Buffer): string {
  if (content.length === 0) return ": it is empty";
  const labels = [...new Set(blocks.map(({ label }) => label))];
  if (labels.length === 0) return "";
  const isSwapped = labels.some((label) => /PRIVATE KEY$|^CERTIFICATE$/.test(label));
  return ` but ${labels.join(" and ")}${isSwapped ? ": are the files for certificate and key swapped?" : ""}`;
}

/** Reads lists in PEM, or in DER, which `openssl ca -gencrl -outform DER` and many public authorities produce. */
function revocationLists(file: TlsFile): RevocationList[] {
  const { content, blocks } = read(file);
  const lists = blocks.flatMap(({ label, text }) => (label === "X509 CRL" ? text : []));
  if (lists.length === 0) lists.push(derAsPem("X509 CRL", content));
  try {
    createSecureContext({ crl: lists });
    return lists.map((text) => parseRevocationList(pemAsDer(text)));
  } catch {
    throw refusal(file, "which contains no revocation list in PEM or DER");
  }
}

/** An intermediate certificate or an authority that expires breaks connections just as the member's own one does. */
function firstToExpire(certificates: readonly X509Certificate[], { flag }: TlsFile): CertificateExpiry {
  const all = certificates.map(({ subject, validTo }) => ({
    setting: flag,
    subject: lineOf(subject),
    expiresAt: Date.parse(validTo),
  }));
  return all.reduce((first, one) => (one.expiresAt < first.expiresAt ? one : first));
}

function ageOf({ subject, validFrom, validTo }: X509Certificate, { flag, path }: TlsFile, nowMs: number): string[] {
  const what = `the certificate of ${lineOf(subject)} in --${flag} ${quoted(path)}`;
  if (Date.parse(validTo) < nowMs) return [`${what} expired on ${validTo}`];
  return Date.parse(validFrom) > nowMs ? [`${what} is not valid before ${validFrom}`] : [];
}
