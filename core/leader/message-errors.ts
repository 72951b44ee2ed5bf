/**
 * The last error of each pushed message that has failed. It can quote credentials, so it is stored apart from the message, which all users
 * of the queue can read. See target-keys.ts.
 */
import type { Bytes } from "../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";
import { isName } from "../recipes/names.ts";
import { messageErrorKey, messageErrors } from "../recipes/push/target-keys.ts";
import { type TargetState, jsonValue } from "../recipes/push/target.ts";
import { STATE, itemIn, queueKey } from "../recipes/queues/queue-keys.ts";
import type { Message } from "../recipes/queues/queue-take.ts";
import { deleteOp, keysUnder, oneKey, putOp, txnOf } from "../recipes/requests.ts";
import { commit, isCompacted } from "../recipes/retry.ts";
import { objectIn } from "../recipes/stored.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import type { KeyRange, Operation } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";
import { hasKeys, readKey, scanKeys } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";
import { readableSecrets } from "../access/target-secrets.ts";
import { contextAs, memberOfAuthor, problemOfAuthor } from "./runner-context.ts";
import type { Failure } from "./push-failure.ts";
import { REPORT_GROUP } from "./subscription-messages.ts";

const ERROR_CHARS_MAX = 2_000;
const PAGE_KEYS = 500;

const messageRanges = (queue: string): KeyRange[] => Object.values(STATE).map((state) => keysUnder(queueKey(queue, state)));

/**
 * Returns the write that replaces the error of a message.
 * @param reported what a job has thrown. It is stored without the status, which depends on how long the job ran
 */
export function putErrorOp(queue: string, id: string, { error, response }: Failure, reported: string | undefined): Operation {
  const text = reported || (response ? `${error}: ${response}` : error);
  return putOp(messageErrorKey(queue, id), utf8Encode(text.slice(0, ERROR_CHARS_MAX)));
}

/**
 * Adds the errors to messages, if the viewer manages their queue.
 * @param viewer the store with the caller's permissions
 */
export function withErrors<M extends { readonly id: string }>(
  { member }: LeaderServices,
  viewer: StoreView,
  queue: string,
  messages: readonly M[],
): readonly (M & { error?: string | undefined })[] {
  if (!hasKeys(member.store, messageErrors(queue)) || readableSecrets(viewer, queue) === undefined) return messages;
  return messages.map((message) => {
    const kv = readKey(member.store, messageErrorKey(queue, message.id));
    return kv === undefined ? message : { ...message, error: utf8Decode(kv.value) };
  });
}

/**
 * Returns the body to push. The report of a dead letter gets its error here, if the target's author manages the dead letter's queue. In the
 * stored report, others could read it.
 */
export function pushedBody(services: LeaderServices, { author }: TargetState, { body, group }: Message): Bytes {
  const report = group?.startsWith(REPORT_GROUP) ? objectIn(body) : undefined;
  const { type, queue, id } = report ?? {};
  if (type !== "message.dead" || typeof queue !== "string" || typeof id !== "string" || !isName(queue)) return body;
  if (problemOfAuthor(services, author) !== undefined) return body;
  const { error } = withErrors(services, memberOfAuthor(services, author).store, queue, [{ id }])[0]!;
  return error === undefined ? body : jsonValue({ ...report, error });
}

/** Deletes the error of a message that has succeeded or was deleted. */
export async function removeError(services: LeaderServices, queue: string, id: string): Promise<void> {
  const key = oneKey(messageErrorKey(queue, id));
  if (hasKeys(services.member.store, key)) await commit(contextAs(services, ROOT), txnOf([], [deleteOp(key)]));
}

/** Deletes the errors of a queue that has no messages. Consumers and direct deletions leave them behind. */
export async function removeErrorsIfEmpty(services: LeaderServices, queue: string): Promise<void> {
  const [{ store }, errors] = [services.member, messageErrors(queue)];
  if (!hasKeys(store, errors) || messageRanges(queue).some((range) => hasKeys(store, range))) return;
  const isUnchanged = { ...errors, target: "mod", operator: "less", value: store.revision + 1 } as const;
  await commit(contextAs(services, ROOT), txnOf([isUnchanged], [deleteOp(errors)]));
}

/** Deletes the errors whose messages are gone. It may read all keys of the queue. */
export async function removeStaleErrors(services: LeaderServices, queue: string): Promise<void> {
  await removeErrorsIfEmpty(services, queue);
  // At one revision, a message that changes its state cannot be missed.
  const options = { limit: PAGE_KEYS, keysOnly: true, revision: services.member.store.revision };
  const stale = new Set<Bytes>();
  try {
    for await (const { kvs } of scanKeys(services, messageErrors(queue), options)) for (const { key } of kvs) stale.add(key);
    for (const range of stale.size === 0 ? [] : messageRanges(queue)) {
      for await (const { kvs } of scanKeys(services, range, options))
        for (const { key } of kvs) stale.delete(messageErrorKey(queue, itemIn(key)?.id ?? ""));
    }
  } catch (error) {
    if (isCompacted(error)) return; // a later call deletes them
    throw error;
  }
  const deletions = Array.from(stale, (key) => deleteOp(oneKey(key)));
  while (deletions.length > 0) await commit(contextAs(services, ROOT), txnOf([], deletions.splice(-services.maxTxnOps)));
}
