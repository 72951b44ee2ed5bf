/** Decides which clients may share a cache. No client may get what its token could not read itself. */
import type { RecipeContext, Store } from "../../core/recipes/client-port.ts";
import { unlessAborted, within } from "../../core/recipes/scope.ts";
import type { HttpStore } from "../transport/http-store.ts";
import { cacheKey } from "./cache-key.ts";

const TOKEN_TIMEOUT_MS = 1_000;

/** A client keeps its key, and so its caches, when it renews its token. */
const clientKeys = /* @__PURE__ */ new WeakMap<Store, string>();

/** Returns a key that is the same for clients with the same store, clock and token. @throws the signal's reason */
export async function clientKey(context: RecipeContext, signal?: AbortSignal): Promise<string> {
  const key = clientKeys.get(context.store) ?? cacheKey(await identify(context, signal));
  clientKeys.set(context.store, key);
  return key;
}

/** A custom store shares nothing, and neither does a client whose token is unknown. */
async function identify({ store, host }: RecipeContext, signal: AbortSignal | undefined): Promise<readonly unknown[]> {
  const { identity } = store as Partial<HttpStore>;
  if (identity === undefined) return [store];
  try {
    return await within(host, [signal], TOKEN_TIMEOUT_MS, (limited) => unlessAborted(identity(), limited));
  } catch {
    signal?.throwIfAborted();
    return [store]; // the read retries the token function, and reports its error
  }
}
