/**
 * The runtime: Node, Deno or Bun. Settings that a runtime cannot support are refused at the start, and missing features are logged.
 * docs/reference/runtimes.md has the list, and the versions that were tested.
 */
import { ConfigError } from "./config/config-error.ts";
import type { SettingName, Settings } from "./config/settings.ts";

export interface Host {
  readonly name: "Node" | "Deno" | "Bun";
  readonly version: string;
}

/** Detects the runtime. @param versions from `process.versions`; Deno and Bun also report the version of Node that they emulate */
export function hostOf(versions: Readonly<Record<string, string | undefined>>): Host {
  if (versions["deno"] !== undefined) return { name: "Deno", version: versions["deno"] };
  if (versions["bun"] !== undefined) return { name: "Bun", version: versions["bun"] };
  return { name: "Node", version: versions["node"] ?? "?" };
}

/** Flags that Deno's TLS would silently ignore, so they are refused. */
export const NOT_ON_DENO: Readonly<Partial<Record<SettingName, string>>> = {
  "client-crl-file": "its TLS does not support revocation lists",
  "peer-crl-file": "its TLS does not support revocation lists",
  "cipher-suites": "its TLS does not let applications choose cipher suites",
  "client-cert-allowed-hostname": "its TLS does not expose the alternative names of a certificate",
  "peer-cert-allowed-hostname": "its TLS does not expose the alternative names of a certificate",
};

/** Settings whose addresses can be https. */
const URL_SETTINGS = [
  "listen-client-urls",
  "listen-client-http-urls",
  "listen-metrics-urls",
  "listen-peer-urls",
] as const satisfies readonly SettingName[];

/** @throws ConfigError for the first setting that this runtime does not support */
export function refuseOn({ name, version }: Host, settings: Settings): void {
  if (name === "Deno") {
    for (const [flag, reason] of Object.entries(NOT_ON_DENO) as [SettingName, string][]) {
      if (settings[flag] !== undefined) throw new ConfigError(`--${flag} is not supported on Deno ${version}: ${reason}. Use Node instead`);
    }
  }
  if (name === "Bun") {
    for (const flag of URL_SETTINGS) {
      const secure = settings[flag]?.find((url) => /^(?:https|unixs):/.test(url));
      if (secure === undefined) continue;
      throw new ConfigError(
        `--${flag} has ${secure}, but TLS is not supported on Bun ${version}: use Node or Deno, or terminate TLS in a proxy`,
      );
    }
  }
}

/** Whether connections can be inspected before the HTTP server gets them, so that HTTP/2 can share the port. */
export function sharesPorts({ name }: Host): boolean {
  return name !== "Bun";
}

/** Whether gRPC is served, which needs HTTP/2. */
export const servesGrpc = sharesPorts;

/** A warning for the log about features that the runtime lacks. Undefined if it has all. */
export function missingFeatures(host: Host): string | undefined {
  if (servesGrpc(host)) return undefined;
  return `gRPC is not served on ${host.name} ${host.version}, because its HTTP server cannot share a port with HTTP/2; the JSON APIs work`;
}
