/** The member that `doctor --config-file` describes: where it is reached, which authority to trust, and whether it has ever run. */
import { X509Certificate } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { formatUrl, parseClientUrl } from "../../config/client-url.ts";
import type { Settings } from "../../config/settings.ts";
import { type ClientSettings, isSecure, urlOf } from "../../connection/client-settings.ts";

const LOOPBACK_OF: Readonly<Record<string, string>> = { "0.0.0.0": "127.0.0.1", "::": "::1" };

/** The client URLs of a member. The advertised ones come first, because its certificate has their names. */
export function clientUrlsOf(member: Settings): string[] {
  const urls = [member["advertise-client-urls"], member["listen-client-http-urls"], member["listen-client-urls"]];
  const parsed = urls.flatMap((list) => list ?? []).map(parseClientUrl);
  return parsed.map((url) => formatUrl({ ...url, host: LOOPBACK_OF[url.host] ?? url.host }));
}

/** The endpoints that are among the URLs. */
function endpointsAmong(settings: ClientSettings, urls: readonly string[]): string[] {
  const normalize = (endpoint: string): string => urlOf(endpoint, isSecure(settings)).replace("//localhost:", "//127.0.0.1:");
  const wanted = new Set(urls.map(normalize));
  return settings.endpoints.filter((endpoint) => wanted.has(normalize(endpoint)));
}

/** The endpoints that lead to the member. */
export const endpointsOfMember = (settings: ClientSettings, member: Settings): string[] => endpointsAmong(settings, clientUrlsOf(member));

/** The endpoints of the members that found a cluster together with this one: those of a `join` that lists the member itself. */
export function endpointsOfFounders(settings: ClientSettings, member: Settings): string[] {
  const { join: endpoints = [], "initial-cluster-state": state } = member;
  const isFounder = state !== "existing" && endpointsOfMember({ ...settings, endpoints }, member).length > 0;
  return isFounder ? endpointsAmong(settings, endpoints) : [];
}

/** Adds the members of `join` if only a member without data would be asked, which cannot tell whether its cluster exists. */
export function withJoinedMembers(settings: ClientSettings, member: Settings): ClientSettings {
  const { endpoints } = settings;
  if (!isUnused(member["data-dir"]) || endpointsOfMember(settings, member).length < endpoints.length) return settings;
  const joined = member.join ?? [];
  const own = endpointsOfMember({ ...settings, endpoints: joined }, member);
  return { ...settings, endpoints: [...endpoints, ...joined.filter((url) => !own.includes(url))] };
}

/** Trusts the authority in the member's files that has issued its certificate, if its settings name all endpoints and no other trust is set. */
export function withAuthorityOf(settings: ClientSettings, member: Settings): ClientSettings {
  const { endpoints, cacert, insecureSkipTlsVerify } = settings;
  const isOwn = endpointsAmong(settings, [...clientUrlsOf(member), ...(member.join ?? [])]).length === endpoints.length;
  if (cacert !== undefined || insecureSkipTlsVerify || !isOwn || !endpoints.every((one) => /^(https|unixs):/.test(one))) return settings;
  const served = member["cert-file"] ?? join(member["data-dir"], "fixtures", "client", "cert.pem"); // that of --auto-tls
  const chain = certificatesIn(served);
  const isRoot = (one: X509Certificate): boolean => one.verify(one.publicKey) && chain.some((issued) => issued.verify(one.publicKey));
  const files = [member["trusted-ca-file"], member["peer-trusted-ca-file"], served];
  const found = files.find((path) => path !== undefined && certificatesIn(path).some(isRoot));
  return found === undefined ? settings : { ...settings, cacert: found };
}

/** Empty for an unusable file, which the check of the certificates reports. */
function certificatesIn(path: string): X509Certificate[] {
  try {
    const blocks = readFileSync(path, "utf8").match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
    return blocks.map((pem) => new X509Certificate(pem));
  } catch {
    return [];
  }
}

/** Whether a data directory is known to be unused. One that this user may not read is not. */
export function isUnused(dataDir: string): boolean {
  try {
    return readdirSync(dataDir).every((name) => name === "lost+found");
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ENOENT";
  }
}
