/**
 * Stops a request that has had no response from taking effect later. Closing its connection is not enough: it may be in a proxy or in a
 * member's queue, and arrive after the clean-up of its call.
 *
 * The store accepts only one request for each request ID. So the client uses up the ID with a request that changes nothing. Either that is
 * first, and the store will refuse the original, or it fails with `keyReused`, and the original has already written its entry.
 */
import { CLEAN_UP } from "../../core/recipes/clean-up.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { isTransient } from "../../core/recipes/retry.ts";
import { randomLease } from "../../core/recipes/session/session.ts";
import type { Cancel } from "../../core/recipes/session/undo.ts";
import type { Call, OperationStore } from "../wire/wire.ts";
import { callOf } from "../wire/calls.ts";
import { type RequestIdentity, alwaysRetried } from "../wire/request-id.ts";
import { operationStore } from "./operation.ts";

/** After this time, the store may have dropped the record of the original, so its absence proves nothing. */
const RECORD_MS = 60_000;

/** A request ID, and the means to cancel the request that is sent with it. */
export interface CancellableRequest extends RequestIdentity {
  /** Resolves to false if the request has had no effect and never will. */
  readonly cancel: Cancel;
}

/**
 * Generates the ID of a request that is about to be sent.
 * @param at API path of a lock, semaphore or election, at which the cancellation releases a lease that does not exist. A refusal for lack
 * of permission uses up the ID too.
 */
export function cancellableRequest(context: RecipeContext, store: OperationStore, at = "/v1/locks/-"): CancellableRequest {
  const { host } = context;
  const id = alwaysRetried(host);
  const sentMs = host.monotonicMs();
  // Read before the request is sent: a store that begins to record IDs later accepts both it and its cancellation.
  const isRecorded = operationStore(context)?.recordsRequests?.() === true;
  let release: Call<void> | undefined;
  const cancel = async (): Promise<boolean> => {
    release ??= callOf("DELETE", `${at}/${randomLease(context)}?keep=true`, undefined, undefined, { ...id, ...CLEAN_UP });
    try {
      await store.call(release);
      return !isRecorded || host.monotonicMs() - sentMs > RECORD_MS;
    } catch (error) {
      if (isTransient(error)) throw error;
      return true;
    }
  };
  return { ...id, cancel };
}
