/** Keeps the caches of clients apart by their own `fetch`, and by the caller for whom it adds credentials or selects a store. */
import { BoundedMap } from "../../core/bounded-map.ts";
import type { Store } from "../../core/recipes/client-port.ts";
import type { HttpStore } from "../transport/http-store.ts";
import { CACHES_MAX } from "./cache-key.ts";
import { requireCaller } from "./caller.ts";

/** Caches that are released with their `fetch`, because an app may create one for each request. */
export class ClientCaches<C> {
  readonly #tables = new WeakMap<object, BoundedMap<string, C>>();

  /** Returns the current caller's cache for a key, and creates it if there is none. @throws QuorateError `badField` without a caller */
  get(store: Store, key: string, create: () => C): C {
    const owner = (store as Partial<HttpStore>).givenFetch ?? this;
    const table = this.#tables.get(owner) ?? new BoundedMap<string, C>(CACHES_MAX);
    this.#tables.set(owner, table);
    return table.use(JSON.stringify(requireCaller(store)) + key, create);
  }
}
