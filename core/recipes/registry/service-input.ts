/** Validates an instance before it is written, in the client and on every route of the server. */
import { errBadField } from "../../errors.ts";
import { type Location, endpointOf } from "./endpoint.ts";
import { LABELS, type Labels } from "./instance-labels.ts";
import { whyNotAField } from "./option-names.ts";
import type { Value } from "./registry.ts";
import { type ServiceInfo, hasRightType, withDefaults } from "./services.ts";

/** What a client sends: an address, or a URL instead. */
export interface SentService extends Omit<ServiceInfo, "address"> {
  readonly address?: string | undefined;
  readonly url?: string | undefined;
}

const FIELDS: Readonly<Record<Exclude<keyof SentService, keyof Labels>, true>> = {
  address: true,
  port: true,
  scheme: true,
  url: true,
  weight: true,
  tags: true,
  status: true,
  meta: true,
  check: true,
};

/** Returns an instance as it is stored. @throws QuorateError `badField` */
export function checkService(sent: SentService): Value {
  for (const [name, value] of Object.entries(sent))
    if (value !== undefined && !Object.hasOwn(FIELDS, name) && !LABELS.includes(name as keyof Labels))
      throw errBadField(name, whyNotAField(name));
  const stored = withDefaults(withAddress(sent));
  // With etcd, no server checks the types, and readers would leave the field out.
  for (const [name, value] of Object.entries(sent))
    if (value !== undefined && !hasRightType(name, value)) throw errBadField(name, `${name}: has the wrong type`);
  return stored;
}

/**
 * Adds the address, port and scheme that follow from the URL, if there is one. The URL of the check may be relative to it.
 * @throws QuorateError `badField` if the instance could not be called, or has both an address and a URL and they differ
 */
export function withAddress(sent: SentService): ServiceInfo & Location {
  const { address = "", url, check } = sent;
  if (url === undefined && (typeof address !== "string" || address === "")) throw errBadField("address", "address: is required, or url");
  if (url === undefined && address.includes("://")) {
    const advice = /^https?:/i.test(address) ? "pass it as url instead" : "pass only its host, and scheme and port separately";
    throw errBadField("address", `address: must not be a URL: ${advice}`);
  }
  const endpoint = endpointOf({ ...sent, address });
  if ("problem" in endpoint) throw errBadField(endpoint.field, endpoint.problem);
  if (url === undefined) return { ...sent, address };
  for (const field of ["address", "port", "scheme"] as const) {
    if (sent[field] !== undefined && sent[field] !== endpoint[field])
      throw errBadField(field, `${field}: must be left out, or be that of url`);
  }
  const base = new URL(url);
  const whole = check !== undefined && URL.canParse(check.url, base) ? { check: { ...check, url: new URL(check.url, base).href } } : {};
  return { ...sent, ...endpoint, ...whole };
}
