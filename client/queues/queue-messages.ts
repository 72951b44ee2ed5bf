/** Lists queues, and lists, retries and deletes their messages without taking them. */
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import type { AbsentMessage, DelayedMessage, MessageStatus, Peeked } from "../../core/recipes/queues/queue-status.ts";
import { type BytesMessage, bytesOf } from "../wire/v1-messages.ts";
import { callOf, pathWith, unless } from "../wire/calls.ts";
import { serverOf } from "../operations/operation.ts";
import { queuePath } from "./queue-operations.ts";
import { alwaysRetried } from "../wire/request-id.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** Options of `Queue.delayed`. */
export interface ListMessagesOptions extends CallOptions {
  /** Messages to return at most, up to 1,000; fewer if they are large. Default 100. */
  limit?: number | undefined;
}

/** Options of `Queue.dead.list` and `Queue.retries.list`. */
export interface ListDeadOptions extends ListMessagesOptions {
  /** ID of the last message of the previous page. */
  after?: string | undefined;
}

/** Options of `Queue.messages`. */
export interface FindMessagesOptions extends ListMessagesOptions {
  /** Only messages in this state. `delayed` includes `retrying`. Default: those in flight, delayed, visible and dead, in this order. */
  state?: MessageStatus["state"] | undefined;
  /** Only the messages of this group. */
  group?: string | undefined;
  /** `cursor` of the last message of the previous page. */
  after?: string | undefined;
}

/** Lists a page of messages. An empty one ends the list. */
export async function listMessages(
  context: RecipeContext,
  name: string,
  options: FindMessagesOptions = {},
): Promise<(MessageStatus & { cursor: string })[]> {
  refuseUnknown("queue.messages", options, ["state", "group", "limit", "after", "signal"]);
  return list(context, name, "messages", { ...options, state: options.state ?? "all" });
}

/** Looks up a message by its ID. */
export async function findMessage(
  context: RecipeContext,
  name: string,
  id: string,
  options?: CallOptions,
): Promise<MessageStatus | AbsentMessage> {
  refuseUnknown("queue.message", options, ["signal"]);
  const call = callOf<{ state: string; body?: BytesMessage }>("GET", `${queuePath(name)}/messages/${segmentOf(id, "id")}`, "state");
  return withBody(await serverOf(context, "listing messages").call(call, options?.signal));
}

/** Lists dead letters, in the order in which they were added to the queue. */
export async function listDead(context: RecipeContext, name: string, options?: ListDeadOptions): Promise<Peeked[]> {
  refuseUnknown("dead.list", options, ["limit", "after", "signal"]);
  return list(context, name, "dead", options);
}

/** Lists the messages that are delayed or wait for a retry, earliest first. */
export async function listDelayed(context: RecipeContext, name: string, options?: ListMessagesOptions): Promise<DelayedMessage[]> {
  refuseUnknown("queue.delayed", options, ["limit", "signal"]);
  return list(context, name, "delayed", options);
}

/** Lists the messages that wait for a retry, in the order in which they were added to the queue. */
export async function listRetries(context: RecipeContext, name: string, options?: ListDeadOptions): Promise<DelayedMessage[]> {
  refuseUnknown("retries.list", options, ["limit", "after", "signal"]);
  return list(context, name, "retries", options);
}

/** Counts the messages that wait for a retry. */
export async function countRetries(context: RecipeContext, name: string, options?: CallOptions): Promise<number> {
  refuseUnknown("retries.count", options, ["signal"]);
  const call = callOf<{ count: number }>("GET", `${queuePath(name)}/retries/count`, "count");
  return (await serverOf(context, "listing messages").call(call, options?.signal)).count;
}

/** Makes all messages that wait for a retry visible. @returns their number */
export async function runRetries(context: RecipeContext, name: string, options?: CallOptions): Promise<number> {
  refuseUnknown("retries.runAll", options, ["signal"]);
  const call = callOf<{ count: number }>("POST", `${queuePath(name)}/retries/run`, "count", undefined, alwaysRetried(context.host));
  return (await serverOf(context, "retrying messages").call(call, options?.signal)).count;
}

/** Makes one message visible. @returns false if it does not wait for a retry */
export async function runRetry(context: RecipeContext, name: string, id: string, options?: CallOptions): Promise<boolean> {
  refuseUnknown("retries.run", options, ["signal"]);
  const call = callOf<void>(
    "POST",
    `${queuePath(name)}/retries/${segmentOf(id, "id")}/run`,
    undefined,
    undefined,
    alwaysRetried(context.host),
  );
  return (await unless("keyAbsent", serverOf(context, "retrying messages").call(call, options?.signal), false)) !== false;
}

/** Yields the names of the queues that the caller may read, and that continue a prefix. */
export async function* listQueues(context: RecipeContext, prefix = ""): AsyncGenerator<string> {
  for (let after: string | undefined = prefix; after?.startsWith(prefix);) {
    const path: string = pathWith("/v1/queues", { after: after || undefined });
    const page = await serverOf(context, "listing queues").call(callOf<{ names: string[]; more: boolean }>("GET", path, "names"));
    yield* page.names.filter((name) => name.startsWith(prefix));
    after = page.more ? page.names.at(-1) : undefined;
  }
}

/**
 * Deletes one dead letter.
 * @returns false if there is none with this ID
 */
export async function deleteDead(context: RecipeContext, name: string, id: string, options?: CallOptions): Promise<boolean> {
  refuseUnknown("dead.delete", options, ["signal"]);
  return (await unless("keyAbsent", remove(context, name, `dead/${segmentOf(id, "id")}`, options), false)) !== false;
}

/** Deletes the messages in all states. */
export async function purgeMessages(context: RecipeContext, name: string, options?: CallOptions): Promise<void> {
  refuseUnknown("queue.purge", options, ["signal"]);
  return remove(context, name, "messages", options);
}

async function list<M extends Peeked>(
  context: RecipeContext,
  name: string,
  path: string,
  { limit = 100, after, state, group, signal }: Omit<FindMessagesOptions, "state"> & { state?: string } = {},
): Promise<M[]> {
  const call = callOf<{ body: BytesMessage }[]>("GET", pathWith(`${queuePath(name)}/${path}`, { limit, after, state, group }), "map");
  return (await serverOf(context, "listing messages").call(call, signal)).map(withBody<M>);
}

const withBody = <M>(message: { body?: BytesMessage }): M =>
  (message.body === undefined ? message : { ...message, body: bytesOf(message.body) }) as M;

async function remove(context: RecipeContext, name: string, path: string, options?: CallOptions): Promise<void> {
  const call = callOf<void>("DELETE", `${queuePath(name)}/${path}`, undefined, undefined, alwaysRetried(context.host));
  return serverOf(context, "deleting messages").call(call, options?.signal);
}
