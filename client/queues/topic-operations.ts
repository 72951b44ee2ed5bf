/** Publishes and reads events. See core/recipes/queues/topic.ts. */
import { type Bytes, toUint8Array } from "../../core/bytes/bytes.ts";
import type { AsOf, RecipeContext } from "../../core/recipes/client-port.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import {
  EVENTS_DEFAULT,
  type EventsOptions,
  type Page,
  type PublishOptions,
  parseAfter,
  readEvents as readByKeys,
} from "../../core/recipes/queues/topic.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { runOperation, operationStore } from "../operations/operation.ts";
import { parseResponse, callOf, minRevisionOf, pathWith } from "../wire/calls.ts";
import { asBytes } from "../operations/as-bytes.ts";
import { retriedIfRecognized } from "../wire/request-id.ts";

/**
 * Publishes an event. Without `idempotencyKey`, the outcome can be unknown, and the client does not retry.
 * @returns its number @throws QuorateError `badField`, `badValue`, and the errors of transactions
 */
export async function publish(context: RecipeContext, name: string, value: Bytes, options: PublishOptions = {}): Promise<number> {
  refuseUnknown("publish", options, ["idempotencyKey", "signal"]);
  const { idempotencyKey, signal } = options;
  const bytes = asBytes(value);
  return runOperation("publish", [context, name, bytes, options], async (store) => {
    const more = { ...retriedIfRecognized(context.host, idempotencyKey), body: toUint8Array(bytes) };
    return (
      await store.call(callOf<AsOf>("POST", `/v1/topics/${segmentOf(name)}`, "revision", undefined, { ...more, batchable: true }), signal)
    ).revision;
  });
}

/** Reads the events after a cursor, in order. The page has `reset` if some may already have been deleted. */
export async function readEvents(context: RecipeContext, name: string, options: EventsOptions = {}): Promise<Page> {
  refuseUnknown("topic.read", options, ["after", "limit", "signal", "serializable", "minRevision"]);
  const after = parseAfter(options.after ?? 0);
  const { reset, ...page } = await readByKeys(context, name, { ...options, after });
  if (!reset) return page;
  if (after > page.revision) return { ...page, reset };
  const store = operationStore(context);
  const limit = page.events.length || 1;
  if (store === undefined || limit > EVENTS_DEFAULT) return { ...page, reset };
  // The keys cannot rule out a gap, but the server's history can. It responds with 204 if there are neither events nor a gap.
  const path = pathWith(`/v1/topics/${segmentOf(name)}`, { after, limit, serializable: options.serializable });
  const decode = (body: string): boolean => body !== "" && parseResponse<Page>(body, "events").reset === true;
  const more = { decode, ...minRevisionOf(store, { minRevision: page.revision }) };
  return (await store.call(callOf<boolean>("GET", path, undefined, undefined, more), options.signal)) ? { ...page, reset } : page;
}
