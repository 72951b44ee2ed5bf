/**
 * The keys of the messages that wait for a retry. They are stored by due time, among other messages, so finding a page in the order of IDs
 * takes a scan. A member keeps the result of a long one, and updates it from the history. It can be dropped at any time.
 */
import type { Bytes } from "../../../../bytes/bytes.ts";
import { CacheBudget, TextCache } from "../../../../flow/text-cache.ts";
import { STATE, queueKey } from "../../../../recipes/queues/queue-keys.ts";
import { DELAY_MS_MAX } from "../../../../recipes/queues/queue-settings.ts";
import { timestampMs } from "../../../../recipes/timestamps.ts";
import { keysUnder } from "../../../../recipes/requests.ts";
import type { StoreView } from "../../../../store/store-view.ts";
import { changesAfter } from "../../../../replica/recent-changes.ts";
import type { V1Services } from "../../framework/services.ts";
import { type RetryKey, type Search, findRetryKeys, retryAt } from "../../../../leader/push-recovery.ts";

const ENTRY_BYTES = 320;
/** A queue with more retries is scanned each time. */
const ENTRIES_MAX = 50_000;
/** For all namespaces. */
const BUDGET = new CacheBudget(ENTRIES_MAX * ENTRY_BYTES + 1024 * 1024);
/** The shortest scan, which reads one page of each state. */
const PAGES_MIN = 2;

interface Known {
  readonly retries: Map<Bytes, RetryKey>;
  revision: number;
  /** See `PrefixVersions`. */
  version: number;
}

const newCache = (): TextCache<Known> => new TextCache(BUDGET);
const versionOf = (store: StoreView, queue: string): number =>
  store.prefixVersions.of([queueKey(queue, STATE.delayed), queueKey(queue, STATE.inFlight)]);

/** Selects the retries of a queue that are not due yet. */
export function retriesFromNow({ host }: V1Services, queue: string): Omit<Search, "matches"> {
  const fromMs = timestampMs(host) + 1;
  return { queue, fromMs, toMs: fromMs + DELAY_MS_MAX };
}

/** Calls `visit` once for each message that waits for a retry, in no particular order. It checks no permission. */
export async function forEachRetry(services: V1Services, search: Omit<Search, "matches">, visit: (retry: RetryKey) => void): Promise<void> {
  const { store } = services.member;
  const { queue, fromMs } = search;
  const cache = store.locals.get(newCache);
  const known = cache.get(queue);
  if (known !== undefined) {
    const { size } = known.retries;
    if (catchUp(store, queue, known)) {
      if (known.retries.size > size) cache.set(queue, known, (known.retries.size - size) * ENTRY_BYTES);
      return known.retries.forEach((retry) => retry.dueMs >= fromMs && visit(retry));
    }
  }
  const { revision } = store;
  const retries = new Map<Bytes, RetryKey>();
  let pages = 0;
  // A message that fails again during the scan must not be found twice.
  for await (const page of findRetryKeys(services, { ...search, matches: ({ modRevision }) => modRevision <= revision })) {
    pages++;
    for (const retry of page) {
      if (retries.size <= ENTRIES_MAX) retries.set(retry.key, retry);
      visit(retry);
    }
  }
  const isKept = (pages > PAGES_MIN || known !== undefined) && retries.size <= ENTRIES_MAX;
  if (isKept) cache.set(queue, { retries, revision, version: -1 }, retries.size * ENTRY_BYTES);
}

/** @returns false if a scan is needed */
function catchUp(store: StoreView, queue: string, known: Known): boolean {
  const version = versionOf(store, queue);
  if (version !== known.version) {
    const range = { key: queueKey(queue, STATE.delayed), end: keysUnder(queueKey(queue, STATE.inFlight)).end };
    const changes = changesAfter(store, range, { after: known.revision, keyCount: known.retries.size });
    if (changes === undefined || known.retries.size > ENTRIES_MAX) return false;
    for (const { type, kv } of changes) {
      const retry = type === "put" ? retryAt(store, queue, kv) : undefined;
      if (retry === undefined) known.retries.delete(kv.key);
      else known.retries.set(kv.key, retry);
    }
  }
  [known.revision, known.version] = [store.revision, version];
  return true;
}
