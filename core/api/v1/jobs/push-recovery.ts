/** Finds the messages that must not wait for their time: retries that an outage has caused, and attempts of a leader that has failed. */
import { successor } from "../../../bytes/bytes.ts";
import { freed } from "../../../recipes/queues/queue-flight.ts";
import { heldIn, itemIn, itemText, queueKey, segmentBefore, timeDigits } from "../../../recipes/queues/queue-keys.ts";
import { deleteOp, modifiedAt, oneKey, putOp, readOf, txnOf } from "../../../recipes/requests.ts";
import type { KeyValue, TxnRequest } from "../../../store/command.ts";
import type { V1Services } from "../framework/services.ts";

/** The `consumer` of pushed messages. */
export const CONSUMER = "push";
const PAGE_KEYS = 500;

interface Search {
  readonly queue: string;
  /** The range of due times or deadlines. */
  readonly fromMs: number;
  readonly toMs: number;
  /** Gets keys without values. */
  readonly matches: (kv: KeyValue) => boolean;
}

/** Yields messages that have been delivered before, from this member's data. */
async function* search({ member: { store }, scheduler }: V1Services, state: "d/" | "f/", options: Search): AsyncGenerator<KeyValue> {
  const { queue, fromMs, toMs, matches } = options;
  const end = queueKey(queue, state + timeDigits(toMs + 1));
  for (let key = queueKey(queue, state + timeDigits(fromMs)); ; await scheduler.pause()) {
    const { kvs, more } = store.range(readOf({ key, end }, { limit: PAGE_KEYS, keysOnly: true, skipCount: true }));
    for (const kv of kvs) if (matches(kv) && itemIn(kv.key)?.deliveries) yield* store.range(readOf(oneKey(kv.key))).kvs;
    if (!more) return;
    key = successor(kvs.at(-1)!.key);
  }
}

/** Returns the messages that were taken to be pushed, without their values. */
export async function findPushed(services: V1Services, options: Search): Promise<Pick<KeyValue, "key" | "modRevision">[]> {
  const found = [];
  for await (const { key, modRevision, value } of search(services, "f/", options)) {
    if (heldIn(value).held.consumer === CONSUMER) found.push({ key, modRevision });
  }
  return found;
}

export interface WaitingRetry {
  readonly id: string;
  readonly dueMs: number;
  /** Makes it visible now. */
  readonly release: TxnRequest;
}

/**
 * Yields the messages that wait for a retry.
 * @param isFree whether a release takes back the last delivery
 */
export async function* findRetries(services: V1Services, options: Search, isFree: boolean): AsyncGenerator<WaitingRetry, undefined> {
  const { queue } = options;
  for (const state of ["d/", "f/"] as const) {
    const isGrouped = state === "f/";
    for await (const { key, value, modRevision } of search(services, state, options)) {
      const { held, body } = isGrouped ? heldIn(value) : { held: { priority: segmentBefore(key), backoff: true }, body: value };
      if (!held.backoff) continue;
      const item = itemIn(key)!;
      const visible = queueKey(queue, `i/${held.priority}/${itemText({ ...item, deliveries: item.deliveries - (isFree ? 1 : 0) })}`);
      const move = [...(isGrouped ? freed(queue, key) : [deleteOp(oneKey(key))]), putOp(visible, body)];
      yield { id: item.id, dueMs: Number(segmentBefore(key, isGrouped ? 1 : 2)), release: txnOf([modifiedAt(key, modRevision)], move) };
    }
  }
}
