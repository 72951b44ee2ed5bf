/** Sends many small requests to a store, some of them concurrently, to hide the latency of each. */

const AT_ONCE = 32;

/** Calls `act` for each item, in concurrent groups. A failure stops it before the next group. */
export async function forEachAtOnce<T>(all: readonly T[], act: (one: T) => Promise<void>): Promise<void> {
  for (let at = 0; at < all.length; at += AT_ONCE) await Promise.all(all.slice(at, at + AT_ONCE).map(act));
}
