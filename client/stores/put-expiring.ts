/** Writes a key with a TTL from another library, which may be outside the range of a lease. */
import type { Keys } from "../tiny.ts";

/** The longest TTL of a lease, about 285 years. */
const TTL_MS_MAX = 9e12;

/** Writes a key that expires after `ttlMs`. Deletes it if that time is already over, and keeps it forever if no lease lasts that long. */
export async function putExpiring(keys: Keys<string>, key: string, value: string, ttlMs: number): Promise<void> {
  if (ttlMs <= 0) await keys.delete(key);
  else await keys.put(key, value, { ttl: ttlMs > TTL_MS_MAX ? undefined : `${Math.ceil(ttlMs)}ms` });
}
