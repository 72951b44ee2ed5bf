/**
 * Addresses, health and weights of service instances, for all discovery formats. Addresses are untrusted input. An instance that cannot be
 * called is omitted, so that it can neither inject into a URL or a record, nor make a program reject the whole list.
 */
import { defaultPort, endpointOf, hostKind } from "../recipes/registry/endpoint.ts";
import type { Instance } from "../recipes/registry/services.ts";
import { type Steps, converted } from "../flow/steps.ts";

/** Instances by the name of their service, in the order of the names. */
export type Catalogue = ReadonlyMap<string, readonly Instance[]>;

/** Whether a string is a domain name rather than an IP address. */
export const isDomain = (text: string): boolean => hostKind(text) === "name" && !text.endsWith(".");

/** The host, and the port if there is one, as in a URL. */
export function authorityOf({ address, port }: Pick<Instance, "address" | "port">): string {
  const host = hostKind(address) === "ipv6" ? `[${address}]` : address;
  return port === undefined ? host : `${host}:${port}`;
}

/** For formats that need a port. */
export const portOf = ({ port, scheme }: Instance): number | undefined => port ?? defaultPort(scheme);

/** An instance with the fields of `endpointOf`; undefined if it cannot be called. */
export function callable(instance: Instance): Instance | undefined {
  const endpoint = endpointOf(instance);
  return "problem" in endpoint ? undefined : { ...instance, ...endpoint };
}

/**
 * The routable instances: passing ones, or ones with a warning if none is passing, as in `pickInstance`. Weight 0 is excluded.
 * @param isSupported selects those that a program can use, and gets them as `callable` returns them
 */
export function* inService(instances: readonly Instance[], isSupported = (_: Instance): boolean => true): Steps<readonly Instance[]> {
  const reachable = yield* converted(instances, (stored) => {
    const one = stored.weight > 0 ? callable(stored) : undefined;
    return one && isSupported(one) ? one : undefined;
  });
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
