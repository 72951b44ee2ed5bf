/** Refuses settings for certificates that apply to no address, because the operator would wrongly rely on them. */
import { parseClientUrl } from "./client-url.ts";
import { ConfigError } from "./config-error.ts";
import type { SettingName, Settings } from "./settings.ts";

const CLIENTS = ["listen-client-urls", "listen-client-http-urls"] as const;

/** Settings, and the addresses of which one must have TLS for them. */
const NEEDS_TLS = [
  [["client-cert-auth", "trusted-ca-file"], CLIENTS],
  [
    ["cert-file", "auto-tls"],
    [...CLIENTS, "listen-metrics-urls"],
  ],
  [["peer-client-cert-auth", "peer-trusted-ca-file", "peer-cert-file", "peer-client-cert-file", "peer-auto-tls"], ["listen-peer-urls"]],
] as const;

/** @param sourceOf the flag, variable or line of a setting @throws ConfigError */
export function refuseUnusedCertificates(settings: Settings, sourceOf: (name: SettingName) => string): void {
  for (const [names, addresses] of NEEDS_TLS) {
    const unused = names.find((name) => Boolean(settings[name]));
    const urls = addresses.flatMap((name) => settings[name] ?? []);
    if (unused === undefined || urls.some((url) => parseClientUrl(url).secure)) continue;
    const example = (urls[0] ?? "http://localhost:2380").replace("://", "s://");
    throw new ConfigError(
      `${sourceOf(unused)} is set, but no address in ${addresses[0]} has TLS: ` +
        `set it, for example to ${example}, or remove the settings for certificates`,
    );
  }
}
