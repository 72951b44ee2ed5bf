/** Finds the messages that must not wait for their time: retries that an outage has caused, and attempts of a leader that has failed. */
import { QUEUES_PREFIX } from "../recipes/push/target-keys.ts";
import { toVisible } from "../recipes/queues/queue-due.ts";
import { freed } from "../recipes/queues/queue-flight.ts";
import {
  type Item,
  STATE,
  type TimedState,
  backoffEnd,
  groupKey,
  heldIn,
  isInFlightKey,
  itemIn,
  parseTime,
  queueKey,
  timeDigits,
} from "../recipes/queues/queue-keys.ts";
import { deleteOp, modifiedAt, oneKey, putOp, txnOf } from "../recipes/requests.ts";
import type { KeyValue, TxnRequest } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";
import { readKey, scanKeys } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";

/** The `consumer` of pushed messages. */
export const CONSUMER = "push";
const PAGE_KEYS = 500;

/** Selects messages of a queue. */
export interface Search {
  readonly queue: string;
  /** The range of due times or deadlines, as timestamps. */
  readonly fromMs: number;
  readonly toMs: number;
  /** Gets keys without values. */
  readonly matches: (kv: KeyValue) => boolean;
}

/** Yields pages of matching keys, from this member's data. */
async function* search(services: LeaderServices, state: TimedState, options: Search): AsyncGenerator<KeyValue[]> {
  const { queue, fromMs, toMs, matches } = options;
  const range = { key: queueKey(queue, state + timeDigits(fromMs)), end: queueKey(queue, state + timeDigits(toMs + 1)) };
  for await (const { kvs } of scanKeys(services, range, { limit: PAGE_KEYS, keysOnly: true })) yield kvs.filter(matches);
}

/** Returns the messages that were taken to be pushed, without their values. */
export async function findPushed(services: LeaderServices, options: Search): Promise<Pick<KeyValue, "key" | "modRevision">[]> {
  const found = [];
  for await (const page of search(services, STATE.inFlight, options)) {
    for (const { key, modRevision } of page) {
      const kv = itemIn(key)?.deliveries ? readKey(services.member.store, key) : undefined;
      if (kv !== undefined && heldIn(kv.value).held.consumer === CONSUMER) found.push({ key, modRevision });
    }
  }
  return found;
}

/** A message that waits for a retry, without its body. */
export interface RetryKey extends Pick<KeyValue, "key" | "modRevision"> {
  readonly item: Item;
  readonly dueMs: number;
}

/** Yields pages of the messages that wait for a retry, without reading their bodies. */
export async function* findRetryKeys(services: LeaderServices, options: Search): AsyncGenerator<RetryKey[], undefined> {
  for (const state of [STATE.delayed, STATE.inFlight]) {
    for await (const page of search(services, state, options))
      yield page.map((kv) => retryAt(services.member.store, options.queue, kv)).filter((retry) => retry !== undefined);
  }
}

/** Returns undefined unless the key is that of a message that has been delivered, and is delayed or blocks its group until a retry. */
export function retryAt(
  store: Pick<StoreView, "range">,
  queue: string,
  { key, modRevision }: Pick<KeyValue, "key" | "modRevision">,
): RetryKey | undefined {
  const item = itemIn(key);
  if (!item?.deliveries) return undefined;
  const rest = key.slice(key.indexOf("/", QUEUES_PREFIX.length) + 1);
  const retry = { key, modRevision, item, dueMs: parseTime(rest) };
  if (rest.startsWith(STATE.delayed)) return retry;
  const group = item.group !== null && rest.startsWith(STATE.inFlight) ? readKey(store, groupKey(queue, item.group)) : undefined;
  return group !== undefined && Number(backoffEnd(group)) === retry.dueMs ? retry : undefined;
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
export async function* findRetries(services: LeaderServices, options: Search, isFree: boolean): AsyncGenerator<WaitingRetry, undefined> {
  const { queue } = options;
  for await (const page of findRetryKeys(services, options)) {
    for (const { key, modRevision, item, dueMs } of page) {
      const kv = readKey(services.member.store, key);
      if (kv === undefined) continue;
      const visible = toVisible(queue, kv, { ...item, deliveries: item.deliveries - (isFree ? 1 : 0) });
      const move = [...(isInFlightKey(key) ? freed(queue, key) : [deleteOp(oneKey(key))]), putOp(visible.key, visible.value)];
      yield { id: item.id, dueMs, bodyBytes: visible.value.length, release: txnOf([modifiedAt(key, modRevision)], move) };
    }
  }
}
