/** Keeps the caches of clients apart by their own `fetch`, which may add credentials or select another store at the same address. */
import type { Store } from "../../core/recipes/client-port.ts";
import type { HttpStore } from "../transport/http-store.ts";
import { CacheTable } from "./cache-table.ts";

/** Caches that are released with their `fetch`, because an app may create one for each request. */
export class ClientCaches<C> {
  readonly #tables = new WeakMap<object, CacheTable<C>>();

  /** Returns the cache for a key and the `fetch` of a client, and creates it if there is none. */
  get(store: Store, key: string, create: () => C): C {
    const owner = (store as Partial<HttpStore>).givenFetch ?? this;
    const table = this.#tables.get(owner) ?? new CacheTable<C>();
    this.#tables.set(owner, table);
    return table.get(key, create);
  }
}
