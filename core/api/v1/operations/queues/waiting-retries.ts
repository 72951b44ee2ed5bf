/** Counts and releases the messages that wait for a retry. Unlike those that were added with a delay, they have been delivered. */
import type { ReadOptions } from "../../../../recipes/client-port.ts";
import { MOVED_BYTES_MAX } from "../../../../recipes/queues/queue-due.ts";
import { itemIn } from "../../../../recipes/queues/queue-keys.ts";
import { commit } from "../../../../recipes/retry.ts";
import type { KeyValue, TxnRequest } from "../../../../store/command.ts";
import type { Call } from "../../framework/operation.ts";
import { findRetries } from "../../../../leader/push-recovery.ts";
import { checkReader } from "./queue-view.ts";
import { forEachRetry, retriesFromNow } from "./retry-keys.ts";

/** Maximum number of concurrent writes. */
const RELEASES_MAX = 100;

type QueueCall = Call<{ readonly name: string; readonly id?: string }>;

/** Reads no body. */
export async function countRetries(call: Call, queue: string, options?: ReadOptions): Promise<number> {
  await checkReader(call, queue, options);
  let count = 0;
  await forEachRetry(call.services, retriesFromNow(call.services, queue), () => count++);
  return count;
}

/**
 * Makes all retries visible, or the one that the path names. It takes back their last delivery, so that no attempt is used up.
 * @returns their number
 */
export async function releaseRetries(call: QueueCall): Promise<number> {
  const { params, context, services, signal } = call;
  await checkReader(call, params.name);
  const search = retriesFromNow(services, params.name);
  const { revision } = services.member.store;
  // A message that fails again during the search must not be found twice.
  const matches = ({ key, modRevision }: KeyValue): boolean =>
    modRevision <= revision && (params.id === undefined || itemIn(key)?.id === params.id);
  const batch: TxnRequest[] = [];
  let [count, bytes] = [0, 0];
  const flush = async (): Promise<void> => {
    const results = await Promise.all(batch.splice(0).map((release) => commit(context, release, { signal })));
    count += results.filter(({ succeeded }) => succeeded).length;
    bytes = 0;
  };
  for await (const { release, bodyBytes } of findRetries(services, { ...search, matches }, true)) {
    bytes += bodyBytes;
    if (batch.push(release) === RELEASES_MAX || bytes >= MOVED_BYTES_MAX) await flush();
  }
  await flush();
  return count;
}
