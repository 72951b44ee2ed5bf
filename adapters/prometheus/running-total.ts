/** Sums of counters whose owners can disappear, such as namespaces. Prometheus reads any decrease as a restart, and reports a false spike. */

/**
 * Returns a function that sums a counter over its owners. It adds only increases, so the last value read from a removed owner remains.
 * @param identity an object that stays the same for an owner. Default: the owner itself
 */
export function runningTotal<Owner extends object>(
  owners: () => Iterable<Owner>,
  read: (owner: Owner) => number,
  identity: (owner: Owner) => object = (owner) => owner,
): () => number {
  const counted = new WeakMap<object, number>();
  let total = 0;
  return () => {
    for (const owner of owners()) {
      const value = read(owner);
      total += value - (counted.get(identity(owner)) ?? 0);
      counted.set(identity(owner), value);
    }
    return total;
  };
}
