/** Saves a near cache in IndexedDB, so that a page can show the last known data before the store responds. */
import { createStore, get, set } from "idb-keyval";
import type { CacheStorage, SavedCache } from "./keys/near-cache.ts";

/** Creates a storage for `NearCache` in IndexedDB. @param database name of the database */
export function idbCache(database = "quorate"): CacheStorage {
  // The database is opened on first use.
  let opened: ReturnType<typeof createStore> | undefined;
  const store = () => (opened ??= createStore(database, "near-cache"));
  return {
    load: (name) => get<SavedCache>(name, store()),
    save: (name, saved) => set(name, saved, store()),
  };
}
