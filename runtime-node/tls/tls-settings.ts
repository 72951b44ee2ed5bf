/** Creates TLS for clients and members from the settings, and refuses settings that contradict each other. */
import { join } from "node:path";
import type { SecureContextOptions, SecureVersion } from "node:tls";
import { parseClientUrl } from "../config/client-url.ts";
import { ConfigError } from "../config/config-error.ts";
import type { SettingName, Settings } from "../config/settings.ts";
import { isExposed } from "../protected-mode.ts";
import type { CertificateUse } from "./certificate-checks.ts";
import { opensslNames } from "./cipher-suites.ts";
import { ListenerTls } from "./listener-tls.ts";
import { MemberTls } from "./member-tls.ts";
import { selfSigned } from "./self-signed.ts";
import type { TlsFile, TlsFiles } from "./tls-files.ts";
import { type TlsLog, TlsSource } from "./tls-source.ts";

export interface TlsHost {
  /** The data directory. */
  readonly directory: string;
  /** Collects the sources, so that they agree on a certificate that they share. */
  readonly sources?: TlsSource[];
  readonly log: TlsLog;
  readonly nowMs: () => number;
}

const VERSIONS: Readonly<Record<string, SecureVersion>> = { "TLS1.2": "TLSv1.2", "TLS1.3": "TLSv1.3" };

/**
 * Creates TLS for clients if any of the client addresses is https.
 * @throws ConfigError for contradictory settings and for unusable files
 */
export async function clientTls(settings: Settings, host: TlsHost): Promise<ListenerTls | undefined> {
  const listened = (["listen-client-urls", "listen-client-http-urls", "listen-metrics-urls"] as const).flatMap((flag) =>
    (settings[flag] ?? []).map((url) => ({ flag, url })),
  );
  let files = filesOf(settings, { cert: "cert-file", key: "key-file", ca: "trusted-ca-file", crl: "client-crl-file" });
  needAuthority(settings, files, ["client-cert-auth", "client-cert-allowed-hostname"], "trusted-ca-file");
  for (const { flag, url } of listened) {
    const isBypass = files.ca !== undefined && flag !== "listen-metrics-urls" && !parseClientUrl(url).secure && isExposed(url);
    if (isBypass) host.log("warn", `--${flag} has ${url}, which has no TLS: clients need no certificate there`);
  }
  const secure = listened.find(({ url }) => parseClientUrl(url).secure);
  if (secure === undefined) return undefined;
  if (settings["auto-tls"]) files = { ...files, ...(await selfSignedFiles(settings, host, "auto-tls", files)) };
  if (files.cert === undefined)
    throw new ConfigError(`--${secure.flag} has ${secure.url}, which requires --cert-file and --key-file, or --auto-tls`);
  // --trusted-ca-file is for the certificates of clients, and says nothing about the authorities that they trust.
  const use: CertificateUse = {
    purposes: ["serverAuth"],
    keepsNames: true,
    hosts: secureHosts(settings["advertise-client-urls"] ?? settings["listen-client-urls"]),
  };
  const source = new TlsSource({ ...host, name: "clients", files, use, base: baseOf(settings) });
  return new ListenerTls(source, settings);
}

/**
 * Creates TLS for members if there is a certificate or an authority for it.
 * @throws ConfigError for contradictory settings and for unusable files
 */
export async function memberTls(settings: Settings, host: TlsHost): Promise<MemberTls | undefined> {
  const urls = settings["listen-peer-urls"] ?? [];
  const secure = urls.filter((url) => url.startsWith("https:")).length;
  if (secure > 0 && secure < urls.length) throw new ConfigError("--listen-peer-urls mixes http and https; use only one of them");
  const flags = { cert: "peer-cert-file", key: "peer-key-file", ca: "peer-trusted-ca-file", crl: "peer-crl-file" } as const;
  let files = filesOf(settings, flags);
  const clientFiles = filesOf(settings, { ...flags, cert: "peer-client-cert-file", key: "peer-client-key-file" });
  needAuthority(settings, files, ["peer-client-cert-auth", "peer-cert-allowed-cn", "peer-cert-allowed-hostname"], "peer-trusted-ca-file");
  if (settings["peer-cert-allowed-cn"] !== undefined && settings["peer-cert-allowed-hostname"] !== undefined) {
    throw new ConfigError("--peer-cert-allowed-cn and --peer-cert-allowed-hostname cannot be used together");
  }
  const isWanted =
    settings["peer-auto-tls"] && [...urls, ...settings["initial-advertise-peer-urls"]].some((url) => url.startsWith("https:"));
  const isSelfMade = isWanted && files.cert === undefined;
  if (isWanted) files = { ...files, ...(await selfSignedFiles(settings, host, "peer-auto-tls", files)) };
  if (secure > 0 && files.cert === undefined) {
    throw new ConfigError("--listen-peer-urls is https, which requires --peer-cert-file and --peer-key-file, or --peer-auto-tls");
  }
  if (files.cert === undefined && files.ca === undefined) return undefined;
  const sourceOf = (name: string, of: TlsFiles, use: CertificateUse): TlsSource =>
    new TlsSource({ ...host, name, files: of, use: isSelfMade ? { purposes: [] } : use, base: baseOf(settings) });
  const rules = {
    isForMembers: true,
    allowedCommonNames: settings["peer-cert-allowed-cn"],
    allowedHostnames: settings["peer-cert-allowed-hostname"],
  };
  // Without authorities, members do not ask each other for a client certificate.
  const asClient = files.ca === undefined ? [] : (["clientAuth"] as const);
  const client =
    clientFiles.cert === undefined ? undefined : sourceOf("connections to members", clientFiles, { ...rules, purposes: asClient });
  const hosts = secureHosts(settings["initial-advertise-peer-urls"]);
  const source = sourceOf("members", files, { ...rules, hosts, purposes: ["serverAuth", ...(client === undefined ? asClient : [])] });
  return new MemberTls({ source, client }, settings, isSelfMade);
}

/** The hosts of the https addresses. */
function secureHosts(urls: readonly string[] = []): string[] {
  return urls.filter((url) => url.startsWith("https:")).flatMap((url) => parseClientUrl(url).host || []);
}

/** The files that are set. @throws ConfigError if only one of certificate and key is set */
function filesOf(settings: Settings, flags: Readonly<Record<keyof TlsFiles, SettingName>>): TlsFiles {
  const file = (flag: SettingName): TlsFile | undefined => {
    const path = settings[flag] as string | undefined;
    return path === undefined ? undefined : { flag, path };
  };
  const files = { cert: file(flags.cert), key: file(flags.key), ca: file(flags.ca), crl: file(flags.crl) };
  if ((files.cert === undefined) !== (files.key === undefined))
    throw new ConfigError(`--${flags.cert} and --${flags.key} must be used together`);
  if (files.crl !== undefined && files.ca === undefined) throw new ConfigError(`--${flags.crl} requires --${flags.ca}`);
  return files;
}

/**
 * Refuses rules for certificates if there is no authority, since then no certificate is requested.
 * @throws ConfigError with the name of the rule
 */
function needAuthority(settings: Settings, { ca }: TlsFiles, rules: readonly SettingName[], authority: SettingName): void {
  const rule = rules.find((flag) => settings[flag] !== undefined && settings[flag] !== false);
  if (rule !== undefined && ca === undefined) throw new ConfigError(`--${rule} requires --${authority}`);
}

/** Directory of self-signed certificates within the data directory, as in etcd, and the addresses that they cover. */
const SELF_SIGNED = {
  "auto-tls": {
    folder: "client",
    addresses: ["listen-client-urls", "listen-client-http-urls", "advertise-client-urls", "listen-metrics-urls"],
  },
  "peer-auto-tls": { folder: "peer", addresses: ["listen-peer-urls", "initial-advertise-peer-urls"] },
} as const;

/** Finds or creates self-signed certificates, unless certificate files are set. */
async function selfSignedFiles(settings: Settings, host: TlsHost, flag: keyof typeof SELF_SIGNED, given: TlsFiles): Promise<TlsFiles> {
  const { folder, addresses } = SELF_SIGNED[flag];
  if (given.cert !== undefined) {
    host.log("warn", `--${flag} has no effect, because a certificate is set: ${given.cert.path}`);
    return {};
  }
  const urls = addresses.flatMap((one) => settings[one] ?? []);
  const { cert, key, isNew } = await selfSigned({
    directory: join(host.directory, "fixtures", folder),
    hosts: urls.map((url) => parseClientUrl(url).host || "localhost"),
    validYears: settings["self-signed-cert-validity"],
    nowMs: host.nowMs(),
  });
  if (isNew) host.log("info", `--${flag} created a certificate`, { certificate: cert });
  return { cert: { flag, path: cert }, key: { flag, path: key } };
}

/** TLS versions and cipher suites. @throws ConfigError if no version or no suite is left */
function baseOf(settings: Settings): SecureContextOptions {
  const { "tls-min-version": min, "tls-max-version": max, "cipher-suites": suites } = settings;
  if (max !== undefined && max < min) throw new ConfigError(`--tls-max-version is ${max}, which is lower than --tls-min-version ${min}`);
  if (suites !== undefined && min === "TLS1.3")
    throw new ConfigError("--cipher-suites applies to TLS 1.2, which --tls-min-version excludes");
  const ciphers = suites === undefined ? undefined : opensslNames(suites);
  if (suites !== undefined && ciphers === undefined && max === "TLS1.2")
    throw new ConfigError("--cipher-suites contains no suite for TLS 1.2");
  return {
    minVersion: VERSIONS[min]!,
    ...(max === undefined ? {} : { maxVersion: VERSIONS[max]! }),
    ...(ciphers === undefined ? {} : { ciphers }),
    honorCipherOrder: true,
  };
}
