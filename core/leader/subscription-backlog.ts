/**
 * Recovers the messages of compacted revisions. Events of topics and dead letters are written once, so their keys can replace the history.
 * The position of a reset follows from the keys alone, so that another leader can continue at any cursor.
 */
import { unsliced } from "../flow/steps.ts";
import { type Subscription, rangeOfSource } from "../recipes/push/subscription.ts";
import { eventIn, eventsAfter, eventsUpTo, retentionKey } from "../recipes/queues/topic.ts";
import { oneKey, readOf } from "../recipes/requests.ts";
import type { KeyRange, KeyValue, RangeRequest, RangeResult } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";
import { type PendingMessage, messagesOf, resetAt } from "./subscription-messages.ts";

const PAGE_KEYS = 1_000;
/** Soft limit: a page has whole revisions. */
const PAGE_BYTES = 1024 * 1024;

/** The messages of all revisions up to `readTo`. */
export interface BacklogPage {
  readonly messages: readonly PendingMessage[];
  readonly readTo: number;
}

/**
 * Reads the next messages between a cursor and the compacted revision, from which on a watch works again.
 * @returns undefined if they cannot be recovered
 */
export function readBacklog(store: StoreView, subscription: Subscription, after: number): BacklogPage | undefined {
  if (after >= store.compactedRevision - 1) return undefined;
  if (subscription.source.kind === "topic") return topicPage(store, subscription, after);
  return subscription.source.kind === "dead" ? deadLetterPage(store, subscription, after) : undefined;
}

function topicPage(store: StoreView, subscription: Subscription, after: number): BacklogPage | undefined {
  const { name } = subscription.source;
  const range = { key: eventsAfter(name, after).key, end: eventsUpTo(name, store.compactedRevision - 1).end };
  const { kvs, isLast, readTo } = readPage(store, range, {});
  const earlier = readKeys(store, eventsUpTo(name, after), { limit: 1, sortOrder: "descend" }).kvs;
  // Events that were copied or restored are not in the order of their revisions.
  if ([...earlier, ...kvs].some((kv) => eventIn(kv, name).revision !== kv.modRevision)) return undefined;
  const retentionAt = readKeys(store, oneKey(retentionKey(name))).kvs[0]?.modRevision ?? 0;
  const messages: PendingMessage[] = [];
  let previous = earlier[0]?.modRevision;
  // Under one retention, the oldest events are deleted first, so none is missing after one that still exists.
  const reportGapBefore = (next: number): void => {
    const isUnknown = previous === undefined || (previous < retentionAt && retentionAt <= next);
    if (isUnknown && next - 1 > Math.max(after, previous ?? 0)) messages.push(resetAt(next - 1));
  };
  for (const message of messagesIn(store, subscription, kvs)) {
    reportGapBefore(message.revision);
    messages.push(message);
    previous = message.revision;
  }
  if (isLast) reportGapBefore(readTo + 1);
  return { messages, readTo };
}

/** The last page ends with a reset, because a dead letter that was retried or deleted leaves no key. */
function deadLetterPage(store: StoreView, subscription: Subscription, after: number): BacklogPage {
  const filter = {
    minModRevision: after + 1,
    maxModRevision: store.compactedRevision - 1,
    sortTarget: "mod",
    sortOrder: "ascend",
  } as const;
  const { kvs, isLast, readTo } = readPage(store, rangeOfSource(subscription.source), filter);
  const messages = messagesIn(store, subscription, kvs);
  // No cursor inside that revision can be past this index.
  if (isLast) messages.push({ ...resetAt(readTo), index: Number.MAX_SAFE_INTEGER });
  return { messages, readTo };
}

function readKeys(store: StoreView, range: KeyRange, options: Partial<RangeRequest> = {}): RangeResult {
  return store.range(readOf(range, { revision: store.compactedRevision, keysOnly: true, skipCount: true, ...options }));
}

/** @param options must order the keys by revision */
function readPage(store: StoreView, range: KeyRange, options: Partial<RangeRequest>): { kvs: KeyValue[]; isLast: boolean; readTo: number } {
  const { kvs: keys, more } = readKeys(store, range, { ...options, limit: PAGE_KEYS });
  const incomplete = more ? keys.at(-1)!.modRevision : undefined;
  const kvs: KeyValue[] = [];
  let bytes = 0;
  for (const { key, modRevision } of keys) {
    const beginsRevision = kvs.length > 0 && modRevision !== kvs.at(-1)!.modRevision;
    if (beginsRevision && (bytes >= PAGE_BYTES || modRevision === incomplete)) break;
    const kv = readKeys(store, oneKey(key), { keysOnly: false }).kvs[0]!;
    kvs.push(kv);
    bytes += kv.value.length;
  }
  const end = store.compactedRevision - 1;
  const readTo = more || kvs.length < keys.length ? kvs.at(-1)!.modRevision : end;
  return { kvs, isLast: readTo === end, readTo };
}

function messagesIn(store: StoreView, subscription: Subscription, kvs: readonly KeyValue[]): PendingMessage[] {
  const events = kvs.map((kv) => ({ type: "put", kv, prev: null }) as const);
  return unsliced(messagesOf(store, subscription, events));
}
