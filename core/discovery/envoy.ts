/**
 * Endpoints for Envoy, which polls them over REST (`api_type: REST` in the `eds_config` of a cluster).
 * Source: Envoy's documentation of the xDS REST protocol, and envoy/config/endpoint/v3.
 */
import type { Steps } from "../flow/steps.ts";
import { hostKind } from "../recipes/registry/endpoint.ts";
import { type Catalogue, inService, portOf, wholeWeights } from "./instances.ts";

export const ENDPOINTS_TYPE = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment";
const WEIGHT_MAX = 1_000_000;

interface Endpoint {
  readonly endpoint: { readonly address: { readonly socket_address: { readonly address: string; readonly port_value: number } } };
  readonly load_balancing_weight: number;
}

/** A `ClusterLoadAssignment`. */
export interface LoadAssignment {
  readonly "@type": typeof ENDPOINTS_TYPE;
  readonly cluster_name: string;
  readonly endpoints: readonly { readonly locality: { readonly zone: string }; readonly lb_endpoints: readonly Endpoint[] }[];
}

/** @param names the requested services; unregistered ones have no endpoints. Empty: all services */
export function* loadAssignments(services: Catalogue, names: readonly string[]): Steps<LoadAssignment[]> {
  const assignments: LoadAssignment[] = [];
  for (const name of names.length > 0 ? names : services.keys()) {
    // Envoy refuses a whole reply if one endpoint has a host name or no port.
    const usable = yield* inService(services.get(name) ?? [], (one) => portOf(one) !== undefined && hostKind(one.address) !== "name");
    const weights = wholeWeights(usable, WEIGHT_MAX);
    const zones = new Map<string, Endpoint[]>();
    for (const [at, one] of usable.entries()) {
      const { address, zone = "" } = one;
      const endpoint = {
        endpoint: { address: { socket_address: { address, port_value: portOf(one)! } } },
        load_balancing_weight: weights[at]!,
      };
      const known = zones.get(zone);
      if (known === undefined) zones.set(zone, [endpoint]);
      else known.push(endpoint);
      yield;
    }
    const endpoints = [...zones].map(([zone, found]) => ({ locality: { zone }, lb_endpoints: found }));
    assignments.push({ "@type": ENDPOINTS_TYPE, cluster_name: name, endpoints });
  }
  return assignments;
}
