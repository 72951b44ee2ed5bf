/** A store for Keyv. */
import type { Client } from "../tiny.ts";
import { errBadValue, errUnsupported } from "../../core/errors.ts";
import { checkPrefix } from "./names-under.ts";
import { putExpiring } from "./put-expiring.ts";
import { refuseOptions } from "../../core/recipes/unknown-options.ts";

/** Keyv's storage adapter interface. Keyv builds its other features, such as namespaces, on it. */
export interface KeyvStore {
  get(key: string): Promise<string | undefined>;
  /** Calls made at the same moment share a request. */
  getMany(keys: readonly string[]): Promise<(string | undefined)[]>;
  /** @param ttl in milliseconds; 0 and `Infinity` mean no expiry, and with a negative one the value has already expired */
  set(key: string, value: unknown, ttl?: number): Promise<void>;
  delete(key: string): Promise<boolean>;
  /** Deletes the keys of the namespace that Keyv 5 has set on this store; without one, all keys under the prefix. */
  clear(): Promise<void>;
  /** Yields all entries under the prefix, or those of the namespace that Keyv 5 passes. */
  iterator(namespace?: string): AsyncGenerator<[string, string], void, void>;
}

/**
 * Creates a store for Keyv: `new Keyv({ store: keyvStore(q, "cache/") })`. Each Keyv needs a store of its own; several can have the
 * same prefix.
 * @param prefix the prefix of its keys, which must not be empty @throws QuorateError `badField`
 */
export function keyvStore(client: Client, prefix: string): KeyvStore {
  refuseOptions("keyvStore", arguments[2]);
  const keys = client.keys(checkPrefix(prefix));
  // Keyv 5 assigns `namespace` to its store and leaves clearing it to the store. The property must not exist before that: Keyv 6 would
  // then stop adding namespaces to its keys.
  const namespacePrefix = (): string => (store.namespace ? `${store.namespace}:` : "");
  let hasForeignKeys = false;
  const tracked = (key: string): string => {
    hasForeignKeys ||= !key.startsWith(namespacePrefix());
    return key;
  };
  const checkNamespace = (method: string): void => {
    if (hasForeignKeys)
      throw errUnsupported(
        `${method}() cannot tell which keys are its own, because some are outside the namespace ${JSON.stringify(store.namespace)}: ` +
          "give each Keyv its own keyvStore(), and combine useKeyPrefix: false with namespace: undefined",
      );
  };
  const get = async (key: string): Promise<string | undefined> => (await keys.get(tracked(key)))?.value;
  const store: KeyvStore & { readonly namespace?: string; readonly opts: object } = {
    // Keyv 5 offers `iterator()` only for the dialects on its list.
    opts: { dialect: "etcd", url: "" },
    get,
    getMany: async (names) => Promise.all(names.map(get)),
    set: async (key, value, ttl) => {
      if (typeof value !== "string") throw errBadValue("the value is not text: leave Keyv its serialization");
      await putExpiring(keys, tracked(key), value, ttl || Infinity);
    },
    delete: async (key) => keys.delete(tracked(key)),
    clear: async () => {
      checkNamespace("clear");
      await client
        .txn()
        .deleteAll(prefix + namespacePrefix())
        .commit();
    },
    iterator: async function* (namespace) {
      if (namespace) checkNamespace("iterator");
      // The filter of Keyv 5 accepts any key that contains the namespace.
      const start = namespace ? namespacePrefix() : "";
      for await (const { key, value } of keys.under(start).list()) yield [start + key, value];
    },
  };
  return store;
}
