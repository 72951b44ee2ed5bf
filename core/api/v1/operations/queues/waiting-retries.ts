/** Counts, lists and releases the messages that wait for a retry. Unlike those that were added with a delay, they have been delivered. */
import { MOVED_BYTES_MAX, toVisible } from "../../../../recipes/queues/queue-due.ts";
import { itemIn, prioritySegment, queueKey } from "../../../../recipes/queues/queue-keys.ts";
import { DELAY_MS_MAX } from "../../../../recipes/queues/queue-settings.ts";
import type { DelayedMessage } from "../../../../recipes/queues/queue-state.ts";
import { keysUnder, readOf } from "../../../../recipes/requests.ts";
import { commit, readKeys } from "../../../../recipes/retry.ts";
import type { KeyValue, TxnRequest } from "../../../../store/command.ts";
import { readKey } from "../../../read-keys.ts";
import { PAGE_BYTES_MAX } from "../../framework/fields.ts";
import type { Call } from "../../framework/operation.ts";
import { type RetryKey, type Search, findRetries, findRetryKeys } from "../../jobs/push-recovery.ts";

/** Maximum number of concurrent writes. */
const RELEASES_MAX = 100;

type QueueCall = Call<{ readonly name: string; readonly id?: string }>;

/** Checks that the caller may read the queue, and waits until this member is up to date. */
async function beginSearch({ params: { name, id }, context, services, signal }: QueueCall): Promise<Search> {
  await readKeys(context, readOf(keysUnder(queueKey(name, "")), { limit: 1, keysOnly: true, skipCount: true }), { signal });
  const [{ revision }, fromMs] = [services.member.store, services.host.clockMs() + 1];
  // A message that fails again during the search must not be found twice.
  const matches = ({ key, modRevision }: KeyValue): boolean => modRevision <= revision && (id === undefined || itemIn(key)?.id === id);
  return { queue: name, fromMs, toMs: fromMs + DELAY_MS_MAX, matches };
}

/** Reads the keys of all delayed messages, but no body. */
export async function countRetries(call: QueueCall): Promise<number> {
  let count = 0;
  for await (const _ of findRetryKeys(call.services, await beginSearch(call))) count++;
  return count;
}

/** Returns a page in the order of IDs, which unlike due times do not change between pages. */
export async function listRetries(call: QueueCall, limit: number, after = ""): Promise<DelayedMessage[]> {
  const firstPage = (all: RetryKey[]): RetryKey[] => all.toSorted((a, b) => (a.item.id < b.item.id ? -1 : 1)).slice(0, limit);
  let found: RetryKey[] = [];
  for await (const retry of findRetryKeys(call.services, await beginSearch(call))) {
    if (retry.item.id > after && found.push(retry) > 2 * limit) found = firstPage(found);
  }
  const messages: DelayedMessage[] = [];
  let bytes = 0;
  for (const { key, item, dueMs } of firstPage(found)) {
    const kv = readKey(call.member.store, key);
    if (kv === undefined) continue;
    bytes += kv.value.length;
    if (bytes > PAGE_BYTES_MAX && messages.length > 0) break;
    const visible = toVisible(call.params.name, kv, item);
    const priority = Number(prioritySegment(visible.key));
    messages.push({ id: item.id, deliveries: item.deliveries, body: visible.value, priority, dueAtMs: dueMs });
  }
  return messages;
}

/**
 * Makes all retries visible, or the one that the path names. It takes back their last delivery, so that no attempt is used up.
 * @returns their number
 */
export async function releaseRetries(call: QueueCall): Promise<number> {
  const { context, services, signal } = call;
  const batch: TxnRequest[] = [];
  let [count, bytes] = [0, 0];
  const flush = async (): Promise<void> => {
    const results = await Promise.all(batch.splice(0).map((release) => commit(context, release, { signal })));
    count += results.filter(({ succeeded }) => succeeded).length;
    bytes = 0;
  };
  for await (const { release, bodyBytes } of findRetries(services, await beginSearch(call), true)) {
    bytes += bodyBytes;
    if (batch.push(release) === RELEASES_MAX || bytes >= MOVED_BYTES_MAX) await flush();
  }
  await flush();
  return count;
}
