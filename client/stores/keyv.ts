/** A store for Keyv. */
import type { Client } from "../tiny.ts";
import { errBadValue, errUnsupported } from "../../core/errors.ts";
import { namingPrefixGrant } from "../operations/prefix-grant.ts";
import { checkPrefix, isBarePrefix } from "./names-under.ts";
import { putExpiring } from "./put-expiring.ts";
import { refuseOptions } from "../../core/recipes/unknown-options.ts";

/** Keyv's storage adapter interface. Keyv builds its other features on it. */
export interface KeyvStore {
  get(key: string): Promise<string | undefined>;
  /** Calls made at the same moment share a request. */
  getMany(keys: readonly string[]): Promise<(string | undefined)[]>;
  /** @param ttl in milliseconds; 0 and `Infinity` mean no expiry, and with a negative one the value has already expired */
  set(key: string, value: unknown, ttl?: number): Promise<void>;
  delete(key: string): Promise<boolean>;
  /** Deletes the keys of the namespace that Keyv has set on this store; without one, all keys under the prefix. */
  clear(): Promise<void>;
  /** Yields all entries under the prefix, or those of the namespace that Keyv passes. */
  iterator(namespace?: string): AsyncGenerator<[string, string], void, void>;
}

const OWN_STORE = "give each Keyv its own keyvStore()";

/**
 * Creates a store for Keyv: `new Keyv({ store: keyvStore(q, "cache/") })`. Each Keyv needs a store of its own; several can have the
 * same prefix.
 * @param prefix the prefix of its keys, which must not be empty @throws QuorateError `badField`
 */
export function keyvStore(client: Client, prefix: string): KeyvStore {
  refuseOptions("keyvStore", arguments[2]);
  const keys = client.keys(checkPrefix(prefix));
  // Both versions assign `namespace` to their store. Keyv 5 adds it to the keys itself, and Keyv 6 leaves that to the store.
  let keyv6Count = 0;
  const namespacePrefix = (): string => (store.namespace ? store.namespace + (keyv6Count > 0 ? "::" : ":") : "");
  let hasForeignKeys = false;
  const nameOf = (key: string): string => {
    if (keyv6Count > 0) return namespacePrefix() + key;
    hasForeignKeys ||= !key.startsWith(namespacePrefix());
    return key;
  };
  const checkNamespace = (method: string): void => {
    if (hasForeignKeys)
      throw errUnsupported(
        `${method}() cannot tell which keys are its own, because some are outside the namespace ${JSON.stringify(store.namespace)}: ` +
          `${OWN_STORE}, and combine useKeyPrefix: false with namespace: undefined`,
      );
  };
  const checkSeparator = (method: string): void => {
    if (store.namespace || !isBarePrefix(prefix)) return;
    const message = `${method}() cannot tell its keys from others that begin with ${JSON.stringify(prefix)}: end the prefix with /`;
    client.host.warn?.(`keyvStore: ${message}`); // Keyv can swallow the error
    throw errUnsupported(message);
  };
  const get = async (key: string): Promise<string | undefined> => (await keys.get(nameOf(key)))?.value;
  const store: KeyvStore & { readonly namespace?: string; readonly opts: object } = {
    // Keyv 5 offers `iterator()` only for the dialects on its list.
    opts: { dialect: "etcd", url: "" },
    get,
    getMany: async (names) => Promise.all(names.map(get)),
    set: async (key, value, ttl) => {
      if (typeof value !== "string") throw errBadValue("the value is not text: leave Keyv its serialization");
      await putExpiring(keys, nameOf(key), value, ttl || Infinity);
    },
    delete: async (key) => keys.delete(nameOf(key)),
    clear: async () => {
      checkNamespace("clear");
      checkSeparator("clear");
      await client
        .txn()
        .deleteAll(prefix + namespacePrefix())
        .commit();
    },
    iterator: async function* (namespace) {
      if (namespace) checkNamespace("iterator");
      else checkSeparator("iterator");
      // The filter of Keyv 5 accepts any key that contains the namespace.
      const start = namespace ? namespacePrefix() : "";
      for await (const { key, value } of keys.under(start).list()) yield [keyv6Count > 0 ? key : start + key, value];
    },
  };
  // Keyv 6 reads this property once, before it examines the store. Keyv 5 never does, and nothing else tells them apart.
  return Object.defineProperty(namingPrefixGrant(prefix, store), "capabilities", {
    get: (): void => {
      if (++keyv6Count === 1) extendForKeyv6(store, () => keyv6Count > 1);
    },
  });
}

/**
 * Adds the members without which Keyv 6 sends one request after the other, even to clear a namespace. Keyv 5 must not get them: it expects
 * another result of `deleteMany`, and with `has` it would no longer check the expiry of a value.
 */
function extendForKeyv6(store: KeyvStore, isShared: () => boolean): void {
  const has = async (key: string): Promise<boolean> => (await store.get(key)) !== undefined;
  Object.assign(store, {
    has,
    hasMany: async (keys: readonly string[]) => Promise.all(keys.map(has)),
    setMany: async (entries: readonly { key: string; value: unknown; ttl?: number }[]) =>
      // Concurrent writes have no order, so only the last one of each key is sent.
      Promise.all(
        [...new Map(entries.map((entry) => [entry.key, entry])).values()].map(({ key, value, ttl }) => store.set(key, value, ttl)),
      ),
    deleteMany: async (keys: readonly string[]) => Promise.all(keys.map((key) => store.delete(key))),
  });
  let namespace: string | undefined;
  Object.defineProperty(store, "namespace", {
    get: () => namespace,
    set: (name: string | undefined) => {
      if (isShared() && name !== namespace) throw errUnsupported(`this store already has another namespace: ${OWN_STORE}`);
      namespace = name;
    },
  });
}
