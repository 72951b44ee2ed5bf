/** Presents the default store and all namespaces to the memory guard as one store. */
import type { Replica } from "../../core/replica/replica.ts";
import type { MemoryGuardOptions } from "./memory-guard.ts";

/**
 * @param quotaBytes quota of the default store
 * @returns guard options limited only by memory. Under pressure, each store may grow by the remaining amount
 */
export function allStores(replica: Replica, quotaBytes: number): Pick<MemoryGuardOptions, "replica" | "quotaBytes"> {
  const stores = () => [
    { store: replica.store, own: quotaBytes, limit: (bytes: number) => void (replica.quotaBytes = bytes) },
    ...replica
      .namespaces()
      .map(({ store, quotaBytes: own }) => ({ store, own, limit: (bytes: number) => void (store.quotaBytes = bytes) })),
  ];
  const sizeInUseBytes = (): number => stores().reduce((sum, { store }) => sum + store.sizeInUseBytes(), 0);
  return {
    quotaBytes: Number.MAX_SAFE_INTEGER,
    replica: {
      store: { sizeInUseBytes, keyCount: () => stores().reduce((sum, { store }) => sum + store.keyCount(), 0) },
      set quotaBytes(bytes: number) {
        const used = sizeInUseBytes();
        for (const { store, own, limit } of stores()) {
          const size = store.sizeInUseBytes();
          limit(Math.min(own, bytes >= used ? size + bytes - used : Math.floor((size * bytes) / used)));
        }
      },
    },
  };
}
