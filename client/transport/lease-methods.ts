/** A store's methods for leases, which are the same for every `Wire`. */
import { isReason } from "../../core/errors.ts";
import type { QueuedCallOptions, Queueing } from "../../core/recipes/queueing.ts";
import { unless } from "../wire/calls.ts";
import type { Call, Wire, OperationStore, ClientStore } from "../wire/wire.ts";

/** @param store sends the requests */
export function leaseMethods(wire: Wire, store: OperationStore): Omit<ClientStore, "range" | "txn" | "watch"> {
  const send = <T>(call: Call<T>, queueing: Queueing, signal?: AbortSignal): Promise<T> => store.call({ ...call, ...queueing }, signal);
  const keepAlive: ClientStore["keepAlive"] = (id, { signal } = {}) => send(wire.keepAlive(id), { lane: "renew" }, signal);
  return {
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
