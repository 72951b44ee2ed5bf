/** Selects the dead letters that a state of their queue has counted, so that an action on them works while more arrive. */
import { successor } from "../../../../bytes/bytes.ts";
import { dueIn, promoteAll } from "../../../../recipes/queues/queue-due.ts";
import { STATE, itemIn, queueKey } from "../../../../recipes/queues/queue-keys.ts";
import { queueState } from "../../../../recipes/queues/queue-state.ts";
import { deleteOp, keysUnder, readOf, txnOf } from "../../../../recipes/requests.ts";
import { commit, isCompacted, readKeys } from "../../../../recipes/retry.ts";
import type { Compare, KeyValue } from "../../../../store/command.ts";
import type { Call } from "../../framework/operation.ts";

const PAGE_KEYS = 1_000;

type QueueCall = Call<{ readonly name: string }>;

/** `dead` and `revision` of the state of a queue. */
export interface Counted {
  readonly count: number;
  readonly revision: number;
}

/** @returns whether a dead letter is among them */
export async function selectCounted(call: QueueCall, counted: Counted): Promise<(kv: KeyValue) => boolean> {
  const ids = new Set(await movedLater(call, counted));
  return ({ key, modRevision }) => modRevision <= counted.revision || ids.has(itemIn(key)?.id ?? "");
}

/** The state also counts messages whose last delivery has timed out, which are moved only later. Without the history, those are spared. */
async function movedLater(call: QueueCall, { count, revision }: Counted): Promise<string[]> {
  const { context, params, signal } = call;
  try {
    const stored = await readKeys(context, readOf(keysUnder(queueKey(params.name, STATE.dead)), { revision, countOnly: true }), { signal });
    return count > stored.count ? (await lastDeliveriesAt(call, revision)).slice(0, count - stored.count) : [];
  } catch (error) {
    if (isCompacted(error)) return [];
    throw error;
  }
}

/** IDs of the messages that were in their last delivery at a revision, and have timed out by now. Earliest first. */
async function lastDeliveriesAt({ context, params: { name }, signal }: QueueCall, revision: number): Promise<string[]> {
  const { maxDeliveries } = (await queueState(context, name, { signal })).settings;
  const { kvs } = await readKeys(context, readOf(dueIn(name, STATE.inFlight, context.host), { revision, keysOnly: true }), { signal });
  return kvs.flatMap(({ key }) => itemIn(key) ?? []).flatMap(({ id, deliveries }) => (deliveries < maxDeliveries ? [] : [id]));
}

/**
 * Deletes the counted dead letters.
 * @param asOf returns the revision at which to look for them, so that a repeat counts the same ones; 0 for the current one
 * @returns their number
 */
export async function purgeCounted(call: QueueCall, counted: Counted, asOf: () => Promise<number>): Promise<number> {
  const { context, params, signal } = call;
  await promoteAll(context, params.name, { signal });
  let revision = await asOf();
  const isCounted = await selectCounted(call, counted);
  let count = 0;
  for (let rest = keysUnder(queueKey(params.name, STATE.dead)); ;) {
    const page = await readKeys(context, readOf(rest, { revision, limit: PAGE_KEYS, keysOnly: true, skipCount: true }), { signal });
    revision ||= page.revision;
    count += await deleteAmong(call, page.kvs, isCounted, revision);
    if (!page.more) return count;
    rest = { ...rest, key: successor(page.kvs.at(-1)!.key) };
  }
}

/** Deletes adjacent keys as one range. That is halved while it contains a key to spare, which may have arrived after `revision`. */
async function deleteAmong(
  call: QueueCall,
  kvs: readonly KeyValue[],
  isCounted: (kv: KeyValue) => boolean,
  revision: number,
): Promise<number> {
  if (!kvs.some(isCounted)) return 0;
  if (kvs.every(isCounted)) {
    const range = { key: kvs[0]!.key, end: successor(kvs.at(-1)!.key) };
    const noneSince: Compare = { ...range, target: "mod", operator: "less", value: revision + 1 };
    const { succeeded } = await commit(call.context, txnOf([noneSince], [deleteOp(range)]), { signal: call.signal });
    if (succeeded) return kvs.length;
    if (kvs.length === 1) return 0;
  }
  const middle = kvs.length >> 1;
  const first = await deleteAmong(call, kvs.slice(0, middle), isCounted, revision);
  return first + (await deleteAmong(call, kvs.slice(middle), isCounted, revision));
}
