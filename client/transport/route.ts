/** Decides, once for each client, how its requests reach the store: through a binding, with a custom `fetch`, or in the default way. */
import { type ObjectBinding, type Placement, throughBinding } from "./binding.ts";
import type { Fetch, HttpStoreOptions, OpenSocket } from "./http-store.ts";
import { storeFetch } from "./node/store-fetch.ts";
import { hasWebSocket } from "./node/untouched-fetch.ts";

/** The options of `connect` that decide the route. */
interface RouteOptions extends Placement {
  readonly url?: string | undefined;
  readonly binding?: ObjectBinding | undefined;
  readonly fetch?: Fetch | undefined;
}

/** How the requests of a client reach the store. */
export interface Route extends Pick<HttpStoreOptions, "fetch" | "socketBody" | "hibernates"> {
  /** The address of the store. undefined if the client has `endpoints`. */
  readonly url: string | undefined;
  /** The caller's binding or `fetch`. undefined on the default route. */
  readonly custom: object | undefined;
}

/** @param openSocket opens the WebSocket of a watch on the default route @throws QuorateError `badField` */
export function routeOf(options: RouteOptions, openSocket: OpenSocket): Route {
  const { binding, fetch, url } = options;
  if (binding) {
    const bound = throughBinding(binding, options);
    return { url: bound.url, custom: binding, fetch: bound.fetch, socketBody: bound.openSocket, hibernates: true };
  }
  // A custom `fetch` must get all requests, so WebSockets are not used with it.
  if (fetch) return { url, custom: fetch, fetch };
  return { url, custom: undefined, fetch: storeFetch, socketBody: hasWebSocket() ? openSocket : undefined };
}
