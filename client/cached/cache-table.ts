/** Finds the cache for a client by what the client is connected to, because Workers create a client for each request. */

const CACHES_MAX = 1_000;

const objectIds = /* @__PURE__ */ new WeakMap<object, number>();
let lastObjectId = 0;

/** The most recently used caches. */
export class CacheTable<C> {
  /** The least recently used comes first. */
  readonly #caches = new Map<string, C>();

  /** Returns the cache for a key, and creates it if there is none. */
  get(key: string, create: () => C): C {
    const cache = this.#caches.get(key) ?? create();
    this.#caches.delete(key);
    this.#caches.set(key, cache);
    if (this.#caches.size > CACHES_MAX) this.#caches.delete(this.#caches.keys().next().value!);
    return cache;
  }
}

/** Objects and functions are compared by identity, without keeping them alive. */
export function cacheKey(parts: readonly unknown[]): string {
  return JSON.stringify(parts.map(toKeyPart));
}

function toKeyPart(value: unknown): unknown {
  const object = Object(value) as object;
  if (object !== value) return value;
  if (!objectIds.has(object)) objectIds.set(object, ++lastObjectId);
  return objectIds.get(object);
}
