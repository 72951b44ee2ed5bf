/**
 * A client's cache of the last known state of its keys, so that an uncontended compare-and-swap takes one request. It may be stale; the
 * compare detects that.
 */
import { BoundedMap } from "../bounded-map.ts";
import type { Bytes } from "../bytes/bytes.ts";
import type { Host } from "./client-port.ts";

/** Maximum number of keys for each client. */
const KEYS_MAX = 1_000;

export type LastSeen<T> = WeakMap<Host, Map<Bytes, T>>;

export function remember<T>(seen: LastSeen<T>, host: Host, key: Bytes, value: T): void {
  let known = seen.get(host);
  if (known === undefined) seen.set(host, (known = new BoundedMap(KEYS_MAX)));
  known.set(key, value);
}
