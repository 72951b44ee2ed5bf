/** Releases a hold and revokes its lease with one request. See `Store.revokeWith`. */
import { isReason } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { type WaitQueueEntry, guardOf } from "../../core/recipes/session/hold.ts";
import { callOf } from "./operation.ts";
import { requestId } from "./request-id.ts";
import type { OperationStore } from "../wire.ts";

/** Returns the `revokeWith` method for a wait-queue entry. */
export function revokeWithMethod({ host }: RecipeContext, store: OperationStore): Required<Pick<WaitQueueEntry, "revokeWith">> {
  return {
    revokeWith: async (id, key, created) => {
      // After a lost response, a retry finds no key. That must not be reported as a lost hold.
      let isRetry = false;
      const onUnknown = (): void => void (isRetry = true);
      const once = { headers: { ...requestId(host).headers, "quorate-guard": guardOf(key, created) }, repeatable: false, onUnknown };
      const sentMs = host.monotonicMs();
      try {
        await store.call(callOf("DELETE", `/v1/leases/${id}`, undefined, undefined, once));
        return true;
      } catch (error) {
        // `badField`: an earlier release of the server.
        if (!isReason(error, "staleHolder") && !isReason(error, "badField")) throw error;
        if (isRetry && isReason(error, "staleHolder")) return true;
        // The store has no record of the request, for example during an upgrade. If the hold ended after the request was sent, a proxy has
        // duplicated the request. The store counts whole milliseconds.
        return Number(error.details["endedMs"]) <= Math.ceil(host.monotonicMs() - sentMs);
      }
    },
  };
}
