/** Shares the cache of a service between all clients with the same store and credentials. */
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { ClientCaches } from "../cached/client-caches.ts";
import { clientKey } from "../cached/client-key.ts";
import { ServiceCache } from "./service-cache.ts";

const caches = /* @__PURE__ */ new ClientCaches<ServiceCache>();

/** Returns the cache of a service. @throws the signal's reason; the error with which Next.js stops prerendering */
export async function sharedCache(context: RecipeContext, name: string, signal: AbortSignal | undefined): Promise<ServiceCache> {
  const stopping = context.host.stopPrerendering?.();
  if (stopping !== undefined) await stopping;
  const key = await clientKey(context, signal);
  return caches.get(context.store, key + name, () => new ServiceCache(name));
}
