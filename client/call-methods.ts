/** Implements the methods of a store on a `Wire` that describes one request per call. */
import { isReason } from "../core/errors.ts";
import { unless } from "./operations/operation.ts";
import type { HttpWire, OperationStore, ClientStore } from "./wire.ts";

/** @param store sends the requests */
export function callMethods(wire: HttpWire, store: OperationStore): Omit<ClientStore, "watch"> {
  return {
    range: async (request, { signal, serializable = false, minRevision = 0 } = {}) => {
      const wanted = serializable ? Math.max(minRevision, store.seen) : minRevision;
      const read = (fromAny: boolean) => store.call(wire.range!(request, { serializable: fromAny, minRevision: wanted }), signal);
      const found = serializable ? await unless("futureRevision", read(true), undefined) : undefined;
      return found && found.revision >= wanted ? found : read(false); // otherwise that member is behind
    },
    txn: async (request, { signal, idempotencyKey } = {}) => store.call(wire.txn!(request, idempotencyKey), signal),
    grant: async (id, ttlSeconds, { signal } = {}) => {
      for (;;) {
        try {
          return await store.call(wire.grant(id, ttlSeconds), signal);
        } catch (error) {
          if (!isReason(error, "leaseExists")) throw error;
          // An existing lease with the same TTL counts as this one, and renewing it is equivalent to granting it.
          const granted = await unless("leaseNotFound", store.call(wire.keepAlive(id), signal), undefined);
          if (granted === ttlSeconds) return;
          // Otherwise it has expired in the meantime and can be granted again.
          if (granted !== undefined) throw error;
        }
      }
    },
    keepAlive: (id, { signal } = {}) => store.call(wire.keepAlive(id), signal),
    remaining: (id, { signal } = {}) => store.call(wire.remaining(id), signal),
    leaseKeys: async (id) => wire.leaseKeys && store.call(wire.leaseKeys(id)),
    revoke: (id, { signal } = {}) => unless("leaseNotFound", store.call(wire.revoke(id), signal), undefined),
  };
}
