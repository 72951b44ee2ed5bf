/** The entry `quorate-client/keyv`: a store for Keyv. */
import type { Client } from "../../client/client.ts";
import { errBadValue, errUnsupported } from "../../core/errors.ts";
import { checkPrefix } from "./names-under.ts";

/** Keyv's storage adapter interface. Keyv builds its other features, such as namespaces, on it. */
export interface KeyvStore {
  get(key: string): Promise<string | undefined>;
  /** Calls made at the same moment share a request. */
  getMany(keys: readonly string[]): Promise<(string | undefined)[]>;
  /** @param ttl in milliseconds */
  set(key: string, value: unknown, ttl?: number): Promise<void>;
  delete(key: string): Promise<boolean>;
  /** Deletes the keys of the namespace that Keyv 5 has set on this store; without one, all keys under the prefix. */
  clear(): Promise<void>;
  iterator(): AsyncGenerator<[string, string], void, void>;
}

/**
 * Creates a store for Keyv: `new Keyv({ store: keyvStore(q, "cache/") })`. Each Keyv needs a store of its own; several can have the
 * same prefix.
 * @param prefix the prefix of its keys, which must not be empty @throws QuorateError `badField`
 */
export function keyvStore(client: Client, prefix: string): KeyvStore {
  const keys = client.keys(checkPrefix(prefix));
  // Keyv 5 assigns `namespace` to its store and leaves clearing it to the store. The property must not exist before that: Keyv 6 would
  // then stop adding namespaces to its keys.
  const namespacePrefix = (): string => (store.namespace ? `${store.namespace}:` : "");
  let hasForeignKeys = false;
  const tracked = (key: string): string => {
    hasForeignKeys ||= !key.startsWith(namespacePrefix());
    return key;
  };
  const get = async (key: string): Promise<string | undefined> => (await keys.get(tracked(key)))?.value;
  const store: KeyvStore & { readonly namespace?: string } = {
    get,
    getMany: async (names) => Promise.all(names.map(get)),
    set: async (key, value, ttl) => {
      if (typeof value !== "string") throw errBadValue("the value is not text: leave Keyv its serialization");
      await keys.put(tracked(key), value, { ttl: ttl === undefined ? undefined : `${ttl}ms` });
    },
    delete: async (key) => keys.delete(tracked(key)),
    clear: async () => {
      if (hasForeignKeys)
        throw errUnsupported(
          `clear() cannot tell which keys to delete, because some are outside the namespace ${JSON.stringify(store.namespace)}: ` +
            "give each Keyv its own keyvStore(), and combine useKeyPrefix: false with namespace: undefined",
        );
      await client
        .txn()
        .deleteAll(prefix + namespacePrefix())
        .commit();
    },
    iterator: async function* () {
      for await (const { key, value } of keys.list()) yield [key, value];
    },
  };
  return store;
}
