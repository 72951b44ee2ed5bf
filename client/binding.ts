/** Reaches a hosted store through a binding to its Durable Objects, without going over the network. */
import { OWNER_ADDRESS } from "../core/owner-address.ts";
import type { Fetch } from "./http-store.ts";

/** A binding to Durable Objects, as the platform gives it to a Worker. */
export interface ObjectBinding {
  // `any`, since only the platform knows what an ID is.
  // eslint-disable-next-line typescript/no-explicit-any
  get(id: any): { fetch(url: string, init?: RequestInit): Promise<Response> };
  idFromName(name: string): unknown;
}

/** Returns the `connect` options for one namespace. */
export function throughBinding(binding: ObjectBinding, namespace = "default"): { readonly url: string; readonly fetch: Fetch } {
  return {
    url: `${OWNER_ADDRESS}/ns/${encodeURIComponent(namespace)}`,
    fetch: (url, init) => binding.get(binding.idFromName(namespace)).fetch(url, init),
  };
}
