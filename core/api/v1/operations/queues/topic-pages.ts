/**
 * Topic pages whose events are read from the store lazily, as they are sent. Hundreds of consumers may catch up concurrently, and none may
 * hold megabytes of heap while it waits for the scheduler or its client.
 */
import { rangeOp, txnOf } from "../../../../recipes/requests.ts";
import {
  EVENTS_DEFAULT,
  type TopicEvent,
  eventIn,
  eventsAfter,
  gapReads,
  mayHaveGap,
  readRetainedEvents,
} from "../../../../recipes/queues/topic.ts";
import type { AsOf } from "../../../../recipes/client-port.ts";
import type { KeyList } from "../../../../store/command.ts";
import { ReadBudget } from "../../../../store/mvcc/read-budget.ts";
import type { StoreView } from "../../../../store/store-view.ts";
import { lazyKeys } from "../../framework/lazy-lists.ts";
import type { Call } from "../../framework/operation.ts";
import { type Reader, scanHistory } from "../../history/past-changes.ts";
import { scheduleRead } from "../../../../local-store/scheduled-reads.ts";

/** Selects the events of a page. */
export interface PageOptions {
  readonly after: number;
  readonly limit?: number;
  /** The first event may exceed it. Default: no limit. */
  readonly bytesMax?: number;
  readonly signal?: AbortSignal | undefined;
}

export interface LazyPage extends AsOf {
  /** An array if they are few. */
  readonly events: Iterable<TopicEvent>;
  /** Revision of the last event; undefined if there is none. */
  readonly last: number | undefined;
  readonly more: boolean;
}

/** Like `readRetainedEvents`. */
export async function readPage(call: Pick<Call, "context" | "member" | "services">, name: string, options: PageOptions): Promise<LazyPage> {
  // A database-backed store has no lazy ranges, so it would load all `limit` events, whatever their size.
  const isLazy = !call.member.store.isPersistent;
  const first = await readRetainedEvents(call.context, name, isLazy ? { ...options, limit: 1 } : options);
  if (!isLazy || !first.more) return { ...first, last: first.events.at(-1)?.revision };
  const read = (): LazyPage => lazyPage(call.member.store, name, options);
  return scheduleRead(call.services, { read });
}

/** Whether events that belong on a page were deleted before it was read. Also true if compaction has made that unknown. */
export async function hasGap(call: Reader, name: string, after: number, { last, revision }: LazyPage): Promise<boolean> {
  if (after === 0 || after >= revision) return false;
  // The read of the page has passed the barrier.
  if (!mayHaveGap(await call.store.txn(txnOf([], gapReads(name, after)), { serializable: true }), after)) return false;
  if (after < call.member.store.compactedRevision) return true;
  const range = { ...eventsAfter(name, after), ...(last !== undefined && { end: eventsAfter(name, last).key }) };
  let deleted = 0;
  const isKnown = await scanHistory(call, { ...range, noPut: true, after, revision }, (events) => (deleted += events.length));
  return deleted > 0 || !isKnown;
}

function lazyPage(store: StoreView, name: string, { after, limit = EVENTS_DEFAULT, bytesMax = Infinity }: PageOptions): LazyPage {
  const { kvs, more } = lazyKeys(store, rangeOp(eventsAfter(name, after), { limit }));
  const budget = new ReadBudget(bytesMax);
  let [length, last]: [number, number | undefined] = [0, undefined];
  for (const kv of kvs.sized?.() ?? kvs) {
    if (!budget.take(kv.key.length + kv.value.length)) break;
    [length, last] = [length + 1, eventIn(kv, name).revision];
  }
  const events = { [Symbol.iterator]: () => eventsIn(kvs, length, name) };
  return { events: Array.isArray(kvs) ? [...events] : events, last, more: more || budget.isSpent, revision: store.revision };
}

function* eventsIn(kvs: KeyList, length: number, name: string): Generator<TopicEvent, void, void> {
  let left = length;
  for (const kv of kvs) {
    yield eventIn(kv, name);
    if (--left === 0) return;
  }
}
