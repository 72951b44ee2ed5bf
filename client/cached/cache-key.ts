/** Identifies the cache for a client by what the client is connected to, because Workers create a client for each request. */

/** How many caches of one kind a process keeps. */
export const CACHES_MAX = 1_000;

const objectIds = /* @__PURE__ */ new WeakMap<object, number>();
let lastObjectId = 0;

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
