/** Deletes queues, topics and semaphores, with one request each. See core/recipes/deletion.ts. */
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import type { DeleteSemaphoreOptions } from "../../core/recipes/deletion.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import type { OperationStore } from "../wire/wire.ts";
import { callOf, pathWith } from "../wire/calls.ts";
import { runOperation } from "./operation.ts";
import { alwaysRetried } from "../wire/request-id.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

/**
 * Deletes a queue with its messages in all states, its settings and its condition. Waiting consumers continue to wait, and the name can be
 * used again at once.
 */
export async function deleteQueue(context: RecipeContext, name: string, options: CallOptions = {}): Promise<void> {
  refuseUnknown("queue.delete", options, ["signal"]);
  return runOperation("deleteQueue", [context, name, options], (store) =>
    sendDelete(context, store, `/v1/queues/${segmentOf(name)}`, options),
  );
}

/** Deletes a topic with its events, cursors and retention. Subscriptions continue, and later events have higher numbers. */
export async function deleteTopic(context: RecipeContext, name: string, options: CallOptions = {}): Promise<void> {
  refuseUnknown("topic.delete", options, ["signal"]);
  return runOperation("deleteTopic", [context, name, options], (store) =>
    sendDelete(context, store, `/v1/topics/${segmentOf(name)}`, options),
  );
}

/** Deletes a semaphore with its limit. @throws QuorateError `held` if it has holders or waiting clients, unless `force` is set */
export async function deleteSemaphore(context: RecipeContext, name: string, options: DeleteSemaphoreOptions = {}): Promise<void> {
  refuseUnknown("semaphore.delete", options, ["force", "signal"]);
  return runOperation("deleteSemaphore", [context, name, options], (store) =>
    sendDelete(context, store, pathWith(`/v1/semaphores/${segmentOf(name)}`, { force: options.force }), options),
  );
}

/** Sends a deletion with a request ID, so that a retry does not delete what was written since the first attempt. */
export function sendDelete({ host }: RecipeContext, store: OperationStore, path: string, { signal }: CallOptions): Promise<void> {
  return store.call(callOf("DELETE", path, undefined, undefined, alwaysRetried(host)), signal);
}
