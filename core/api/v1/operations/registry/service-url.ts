/** Instances that are known by their URL, such as deployments of edge functions. */
import { errBadField } from "../../../../errors.ts";
import type { ServiceInfo } from "../../../../recipes/registry/services.ts";

interface ResolvedService extends ServiceInfo {
  readonly url?: string | undefined;
}

/** What a client sends: an address, or a URL instead. */
export interface SentService extends Omit<ResolvedService, "address"> {
  readonly address?: string | undefined;
}

/**
 * Adds the address, port and scheme that follow from the URL, if there is one. The URL of the check may be relative to it.
 * @throws QuorateError `badField` if there is neither an address nor a valid URL, or both and they differ
 */
export function withAddress(sent: SentService): ResolvedService {
  if (sent.url === undefined) {
    if (sent.address === undefined) throw errBadField("address", "address: is required, or url");
    return { ...sent, address: sent.address };
  }
  const url = URL.canParse(sent.url) ? new URL(sent.url) : undefined;
  if (url === undefined || !["http:", "https:"].includes(url.protocol)) throw errBadField("url", "url: must be http://… or https://…");
  if (url.username !== "" || url.password !== "") throw errBadField("url", "url: must not contain a user name or password");
  const scheme = url.protocol.slice(0, -1);
  const port = url.port === "" ? { http: 80, https: 443 }[scheme] : Number(url.port);
  const address = url.hostname.replace(/^\[|\]$/g, "");
  const endpoint = { address, port, scheme };
  for (const [field, value] of Object.entries(endpoint)) {
    const given = sent[field as keyof typeof endpoint];
    if (given !== undefined && given !== value) throw errBadField(field, `${field}: must be left out, or be that of url`);
  }
  const { check } = sent;
  const whole = check !== undefined && URL.canParse(check.url, url) ? { check: { ...check, url: new URL(check.url, url).href } } : {};
  return { ...sent, ...endpoint, ...whole, url: url.href };
}
