/** Finds the messages that must not wait for their time: retries that an outage has caused, and attempts of a leader that has failed. */
import { toVisible } from "../../../recipes/queues/queue-due.ts";
import { freed } from "../../../recipes/queues/queue-flight.ts";
import {
  type Item,
  STATE,
  type TimedState,
  backoffEnd,
  deadlineSegment,
  dueSegment,
  groupKey,
  heldIn,
  isInFlightKey,
  itemIn,
  queueKey,
  timeDigits,
} from "../../../recipes/queues/queue-keys.ts";
import { deleteOp, modifiedAt, oneKey, putOp, txnOf } from "../../../recipes/requests.ts";
import type { KeyValue, TxnRequest } from "../../../store/command.ts";
import { readKey, scanKeys } from "../../read-keys.ts";
import type { V1Services } from "../framework/services.ts";

/** The `consumer` of pushed messages. */
export const CONSUMER = "push";
const PAGE_KEYS = 500;

/** Selects messages of a queue. */
export interface Search {
  readonly queue: string;
  /** The range of due times or deadlines. */
  readonly fromMs: number;
  readonly toMs: number;
  /** Gets keys without values. */
  readonly matches: (kv: KeyValue) => boolean;
}

/** Yields the keys of messages that have been delivered before, from this member's data. */
async function* search(services: V1Services, state: TimedState, options: Search): AsyncGenerator<KeyValue> {
  const { queue, fromMs, toMs, matches } = options;
  const range = { key: queueKey(queue, state + timeDigits(fromMs)), end: queueKey(queue, state + timeDigits(toMs + 1)) };
  for await (const { kvs } of scanKeys(services, range, { limit: PAGE_KEYS, keysOnly: true })) {
    for (const kv of kvs) if (matches(kv) && itemIn(kv.key)?.deliveries) yield kv;
  }
}

/** Returns the messages that were taken to be pushed, without their values. */
export async function findPushed(services: V1Services, options: Search): Promise<Pick<KeyValue, "key" | "modRevision">[]> {
  const found = [];
  for await (const { key, modRevision } of search(services, STATE.inFlight, options)) {
    const kv = readKey(services.member.store, key);
    if (kv !== undefined && heldIn(kv.value).held.consumer === CONSUMER) found.push({ key, modRevision });
  }
  return found;
}

/** A message that waits for a retry, without its body. */
export interface RetryKey extends Pick<KeyValue, "key" | "modRevision"> {
  readonly item: Item;
  readonly dueMs: number;
}

/** Yields the messages that wait for a retry, without reading their bodies. */
export async function* findRetryKeys(services: V1Services, options: Search): AsyncGenerator<RetryKey, undefined> {
  for await (const { key, modRevision } of search(services, STATE.delayed, options))
    yield { key, modRevision, item: itemIn(key)!, dueMs: Number(dueSegment(key)) };
  for await (const { key, modRevision } of search(services, STATE.inFlight, options)) {
    const [item, due] = [itemIn(key)!, deadlineSegment(key)];
    const group = item.group === null ? undefined : readKey(services.member.store, groupKey(options.queue, item.group));
    if (group !== undefined && backoffEnd(group) === due) yield { key, modRevision, item, dueMs: Number(due) };
  }
}

export interface WaitingRetry {
  readonly id: string;
  readonly dueMs: number;
  readonly bodyBytes: number;
  /** Makes it visible now. */
  readonly release: TxnRequest;
}

/**
 * Yields the messages that wait for a retry.
 * @param isFree whether a release takes back the last delivery
 */
export async function* findRetries(services: V1Services, options: Search, isFree: boolean): AsyncGenerator<WaitingRetry, undefined> {
  const { queue } = options;
  for await (const { key, modRevision, item, dueMs } of findRetryKeys(services, options)) {
    const kv = readKey(services.member.store, key);
    if (kv === undefined) continue;
    const visible = toVisible(queue, kv, { ...item, deliveries: item.deliveries - (isFree ? 1 : 0) });
    const move = [...(isInFlightKey(key) ? freed(queue, key) : [deleteOp(oneKey(key))]), putOp(visible.key, visible.value)];
    yield { id: item.id, dueMs, bodyBytes: visible.value.length, release: txnOf([modifiedAt(key, modRevision)], move) };
  }
}
