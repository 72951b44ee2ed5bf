/** Shares the cache of a service between all clients with the same store and credentials. */
import type { RecipeContext, Store } from "../../core/recipes/client-port.ts";
import { unlessAborted, within } from "../../core/recipes/scope.ts";
import { CacheTable, cacheKey } from "../cached/cache-table.ts";
import type { HttpStore } from "../transport/http-store.ts";
import { ServiceCache } from "./service-cache.ts";

const TOKEN_TIMEOUT_MS = 1_000;

const caches = /* @__PURE__ */ new CacheTable<ServiceCache>();
/** A client keeps its key, and so its lists, when it renews its token. */
const clientKeys = /* @__PURE__ */ new WeakMap<Store, string>();

/** Returns the cache of a service. @throws the signal's reason; the error with which Next.js stops prerendering */
export async function sharedCache(context: RecipeContext, name: string, signal: AbortSignal | undefined): Promise<ServiceCache> {
  const stopping = context.host.stopPrerendering?.();
  if (stopping !== undefined) await stopping;
  const clientKey = clientKeys.get(context.store) ?? cacheKey(await identify(context, signal));
  clientKeys.set(context.store, clientKey);
  return caches.get(clientKey + name, () => new ServiceCache(name));
}

/** A custom store shares nothing, and neither does a client whose token is unknown. */
async function identify({ store, host }: RecipeContext, signal: AbortSignal | undefined): Promise<readonly unknown[]> {
  const { identity } = store as Partial<HttpStore>;
  if (identity === undefined) return [store];
  try {
    return await within(host, [signal], TOKEN_TIMEOUT_MS, (limited) => unlessAborted(identity(), limited));
  } catch {
    signal?.throwIfAborted();
    return [store]; // the read of the list retries the token function, and reports its error
  }
}
