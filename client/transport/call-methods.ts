/** Implements the methods of a store on a `Wire` that describes one request per call. */
import { isReason } from "../../core/errors.ts";
import type { QueuedCallOptions, Queueing } from "../../core/recipes/queueing.ts";
import { unless } from "../wire/calls.ts";
import type { Call, HttpWire, OperationStore, ClientStore, TxnOptions } from "../wire/wire.ts";

/** @param store sends the requests */
export function callMethods(wire: HttpWire, store: OperationStore): Omit<ClientStore, "watch"> {
  // `decode` of a custom wire can be a method of a class, which spreading does not copy.
  const send = <T>(call: Call<T>, queueing: Queueing, signal?: AbortSignal): Promise<T> =>
    store.call({ ...call, ...queueing, decode: call.decode.bind(call) }, signal);
  const keepAlive: ClientStore["keepAlive"] = (id, { signal } = {}) => send(wire.keepAlive(id), { lane: "renew" }, signal);
  return {
    range: async (request, { signal, serializable = false, minRevision = 0 } = {}) => {
      const wanted = Math.max(minRevision, store.seen);
      // A linearizable read includes all that was seen, unless the store has lost it.
      const read = (fromAny: boolean) =>
        store.call(wire.range!(request, { serializable: fromAny, minRevision: fromAny ? wanted : minRevision }), signal);
      const found = serializable ? await unless("futureRevision", read(true), undefined) : undefined;
      return found && found.revision >= wanted ? found : read(false); // otherwise that member is behind
    },
    txn: async (request, { signal, idempotencyKey, lane }: TxnOptions & QueuedCallOptions = {}) =>
      send(wire.txn!(request, idempotencyKey), { lane }, signal),
    grant: async (id, ttlSeconds, { signal, onDequeue }: QueuedCallOptions = {}) => {
      for (;;) {
        try {
          return await send(wire.grant(id, ttlSeconds), { lane: "acquire", onDequeue }, signal);
        } catch (error) {
          if (!isReason(error, "leaseExists")) throw error;
          // An existing lease with the same TTL counts as this one, and renewing it is equivalent to granting it.
          const granted = await unless("leaseNotFound", keepAlive(id, { signal }), undefined);
          if (granted === ttlSeconds) return;
          // Otherwise it has expired in the meantime and can be granted again.
          if (granted !== undefined) throw error;
        }
      }
    },
    keepAlive,
    remaining: (id, { signal } = {}) => store.call(wire.remaining(id), signal),
    leaseKeys: async (id) => wire.leaseKeys && store.call(wire.leaseKeys(id)),
    revoke: (id, { signal, isCleanUp }: QueuedCallOptions = {}) =>
      unless("leaseNotFound", send(wire.revoke(id), { lane: "release", isCleanUp }, signal), undefined),
  };
}
