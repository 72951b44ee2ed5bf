/**
 * What this member keeps in memory beside the state of one store: caches, and records of its use. None of it is replicated or stored.
 * All views of a store share the object. A snapshot that replaces the state also replaces it, so that no cache outlives its data.
 */
export class StoreLocals {
  readonly #byFactory = new WeakMap<() => object, object>();

  /** Returns this store's instance of something. @param create makes it at the first call, and identifies it at later ones */
  get<T extends object>(create: () => T): T {
    let instance = this.#byFactory.get(create) as T | undefined;
    if (instance === undefined) this.#byFactory.set(create, (instance = create()));
    return instance;
  }
}
