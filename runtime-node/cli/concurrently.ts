/** Sends many small requests to a store, some of them concurrently, to hide the latency of each. */

const CONCURRENCY = 32;

/** Calls `action` for each item, in concurrent groups. A failure stops it before the next group. */
export async function forEachConcurrently<T>(all: readonly T[], action: (one: T) => Promise<void>): Promise<void> {
  for (let at = 0; at < all.length; at += CONCURRENCY) await Promise.all(all.slice(at, at + CONCURRENCY).map(action));
}
