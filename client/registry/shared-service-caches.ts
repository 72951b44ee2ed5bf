/** Shares the cache of a service between all clients with the same store and credentials, because Workers create a client per request. */
import type { RecipeContext, Store } from "../../core/recipes/client-port.ts";
import { unlessAborted, within } from "../../core/recipes/scope.ts";
import type { HttpStore } from "../transport/http-store.ts";
import { ServiceCache } from "./service-cache.ts";

const CACHES_MAX = 1_000;
const TOKEN_TIMEOUT_MS = 1_000;

/** The least recently used comes first. */
const caches = /* @__PURE__ */ new Map<string, ServiceCache>();
/** A client keeps its key, and so its lists, when it renews its token. */
const clientKeys = /* @__PURE__ */ new WeakMap<Store, string>();
const objectIds = /* @__PURE__ */ new WeakMap<object, number>();
let lastObjectId = 0;

/** Returns the cache of a service. @throws the signal's reason */
export async function sharedCache(context: RecipeContext, name: string, signal: AbortSignal | undefined): Promise<ServiceCache> {
  const clientKey = clientKeys.get(context.store) ?? JSON.stringify((await identify(context, signal)).map(toKeyPart));
  clientKeys.set(context.store, clientKey);
  const key = clientKey + name;
  const cache = caches.get(key) ?? new ServiceCache(name);
  caches.delete(key);
  caches.set(key, cache);
  if (caches.size > CACHES_MAX) caches.delete(caches.keys().next().value!);
  return cache;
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

/** Objects and functions are compared by identity, without keeping them alive. */
function toKeyPart(value: unknown): unknown {
  const object = Object(value) as object;
  if (object !== value) return value;
  if (!objectIds.has(object)) objectIds.set(object, ++lastObjectId);
  return objectIds.get(object);
}
