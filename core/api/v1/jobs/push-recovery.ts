/** Finds the messages that must not wait for their time: retries that an outage has caused, and attempts of a leader that has failed. */
import { toVisible } from "../../../recipes/queues/queue-due.ts";
import { freed } from "../../../recipes/queues/queue-flight.ts";
import {
  STATE,
  type TimedState,
  deadlineSegment,
  dueSegment,
  heldIn,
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

interface Search {
  readonly queue: string;
  /** The range of due times or deadlines. */
  readonly fromMs: number;
  readonly toMs: number;
  /** Gets keys without values. */
  readonly matches: (kv: KeyValue) => boolean;
}

/** Yields messages that have been delivered before, from this member's data. */
async function* search(services: V1Services, state: TimedState, options: Search): AsyncGenerator<KeyValue> {
  const { queue, fromMs, toMs, matches } = options;
  const range = { key: queueKey(queue, state + timeDigits(fromMs)), end: queueKey(queue, state + timeDigits(toMs + 1)) };
  for await (const { kvs } of scanKeys(services, range, { limit: PAGE_KEYS, keysOnly: true })) {
    for (const kv of kvs) {
      const current = matches(kv) && itemIn(kv.key)?.deliveries ? readKey(services.member.store, kv.key) : undefined;
      if (current !== undefined) yield current;
    }
  }
}

/** Returns the messages that were taken to be pushed, without their values. */
export async function findPushed(services: V1Services, options: Search): Promise<Pick<KeyValue, "key" | "modRevision">[]> {
  const found = [];
  for await (const { key, modRevision, value } of search(services, STATE.inFlight, options)) {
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
  for (const state of [STATE.delayed, STATE.inFlight] as const) {
    const isGrouped = state === STATE.inFlight;
    for await (const { key, value, modRevision } of search(services, state, options)) {
      if (isGrouped && !heldIn(value).held.backoff) continue;
      const item = itemIn(key)!;
      const visible = toVisible(queue, { key, value }, { ...item, deliveries: item.deliveries - (isFree ? 1 : 0) });
      const move = [...(isGrouped ? freed(queue, key) : [deleteOp(oneKey(key))]), putOp(visible.key, visible.value)];
      yield {
        id: item.id,
        dueMs: Number(isGrouped ? deadlineSegment(key) : dueSegment(key)),
        release: txnOf([modifiedAt(key, modRevision)], move),
      };
    }
  }
}
