/** Renews or releases a hold with one request, which also finds out whether it was taken away. See `Store.revokeWith`. */
import { isReason } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { type WaitQueueEntry, guardOf } from "../../core/recipes/session/hold.ts";
import { callOf } from "../wire/calls.ts";
import { retriedIfRecognized } from "../wire/request-id.ts";
import type { OperationStore } from "../wire/wire.ts";
import type { Session } from "../../core/recipes/session/session.ts";

type GuardedMethods = Required<Pick<WaitQueueEntry, "revokeWith" | "renewWith">>;

/** The routes whose names differ from the segment after `/quorate/` in their keys. */
const ROUTES: Readonly<Record<string, string>> = { rw: "rwlocks", sem: "semaphores" };

/** Returns the methods of a wait-queue entry that change its lease only while its key exists. */
export function revokeWithMethod({ host }: RecipeContext, store: OperationStore, { mayBeShared }: Session): GuardedMethods {
  return {
    renewWith: (id, guard, signal) => {
      const headers = { "quorate-guard": guard };
      return store.call(callOf<{ ttl: number }>("PUT", `/v1/leases/${id}`, "ttl", undefined, { headers, lane: "renew" }), signal);
    },
    revokeWith: async (id, key, created) => {
      const { headers, repeatable } = retriedIfRecognized(host);
      const guarded = { headers: { ...headers, "quorate-guard": guardOf(key, created) }, repeatable };
      // A release by name keeps a lease that has other keys.
      const [, , kind = "", name] = key.split("/");
      const path = mayBeShared ? `/v1/${ROUTES[kind] ?? kind}/${name}/${id}` : `/v1/leases/${id}`;
      try {
        await store.call(
          callOf("DELETE", path, undefined, undefined, { ...guarded, lane: "release", isCleanUp: !mayBeShared, batchable: true }),
        );
        return true;
      } catch (error) {
        if (!isReason(error, "staleHolder")) throw error;
        // The repeat of a release gets its recorded reply, or this value if a proxy has removed the request ID.
        return error.details["endedMs"] === 0;
      }
    },
  };
}
