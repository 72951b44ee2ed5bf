/** A map with a maximum size, for caches. */

/**
 * Evicts the entry that was set least recently. `get` does not count as a use, so a read costs what it does in any map.
 *
 * `set` moves its key to the end of the iteration order. A loop that sets keys must therefore iterate over a copy.
 */
export class BoundedMap<K, V> extends Map<K, V> {
  readonly #sizeMax: number;

  constructor(sizeMax: number) {
    super();
    this.#sizeMax = sizeMax;
  }

  override set(key: K, value: V): this {
    this.delete(key);
    super.set(key, value);
    if (this.size > this.#sizeMax) this.delete(this.keys().next().value!);
    return this;
  }

  /** Returns the value of a key, which is created if there is none, and makes it the most recent. */
  use(key: K, create: () => V): V {
    const value = this.get(key) ?? create();
    this.set(key, value);
    return value;
  }
}
