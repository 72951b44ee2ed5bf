/**
 * Addresses, health and weights of service instances, for all discovery formats. Addresses are untrusted input. Any that is neither an IP
 * address nor a host name is omitted, so that it cannot inject into a URL or a record.
 */
import type { Instance } from "../recipes/registry/services.ts";
import { type Steps, converted } from "../flow/steps.ts";

/** Instances by the name of their service, in the order of the names. */
export type Catalogue = ReadonlyMap<string, readonly Instance[]>;

const LABEL = "[A-Za-z0-9_](?:[A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?";
const HOST_NAME = new RegExp(`^(?=.{1,253}$)${LABEL}(?:\\.${LABEL})*$`);
const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1?\d?\d)(?:\.(?!$)|$)){4}$/;

export type HostKind = "ipv4" | "ipv6" | "name";

/** undefined: the address is neither an IP address nor a host name. */
export function hostKind(address: string): HostKind | undefined {
  if (IPV4.test(address)) return "ipv4";
  if (address.includes(":")) return isIpv6(address) ? "ipv6" : undefined;
  // A numeric last label is invalid, and some programs parse such a name as an IP address.
  return HOST_NAME.test(address) && !/(?:^|\.)\d+$/.test(address) ? "name" : undefined;
}

/** Whether a string is a domain name rather than an IP address. */
export const isDomain = (text: string): boolean => hostKind(text) === "name";

function isIpv6(address: string): boolean {
  if (!/^[0-9A-Fa-f:.]{2,45}$/.test(address)) return false;
  try {
    return new URL(`http://[${address}]`).host !== "";
  } catch {
    return false;
  }
}

/** The host, and the port if there is one, as in a URL. */
export function authorityOf({ address, port }: Pick<Instance, "address" | "port">): string {
  const host = hostKind(address) === "ipv6" ? `[${address}]` : address;
  return port === undefined ? host : `${host}:${port}`;
}

/** The routable instances: passing ones, or ones with a warning if none is passing, as in `pickInstance`. Weight 0 is excluded. */
export function* inService(instances: readonly Instance[]): Steps<readonly Instance[]> {
  const reachable = yield* converted(instances, (one) => (one.weight > 0 && hostKind(one.address) !== undefined ? one : undefined));
  const passing = reachable.filter(({ status }) => status === "passing");
  return passing.length > 0 ? passing : reachable.filter(({ status }) => status === "warning");
}

/** Weights as whole numbers from 1 to `max`, in the same proportion as far as possible. */
export function wholeWeights(instances: readonly Instance[], max: number): readonly number[] {
  const weights = instances.map(({ weight }) => weight);
  const largest = weights.reduce((most, weight) => Math.max(most, weight), 0);
  const scale = largest <= max && weights.every((weight) => Number.isInteger(weight)) ? 1 : Math.min(max, 1_000) / largest;
  return weights.map((weight) => Math.max(1, Math.round(weight * scale)));
}
