/**
 * A member's indexes of the queues that have blocked messages, so that it reads such a message once, and not for every take.
 *
 * They are derived from the keys, and updated from the history before each use. An index can therefore be dropped at any time: the next
 * take builds it again, with the same result. They are not stored, because plain transactions can add and acknowledge
 * messages, and would not maintain them.
 */
import type { Bytes } from "../../../../bytes/bytes.ts";
import { nameOfSegment } from "../../../../recipes/names.ts";
import { QUEUES_PREFIX } from "../../../../recipes/push/target-keys.ts";
import { PART } from "../../../../recipes/queues/queue-keys.ts";
import type { CandidateFinder, CandidateQuery, Candidates, FoundCandidates } from "../../../../recipes/queues/queue-scan.ts";
import { keysUnder, readOf } from "../../../../recipes/requests.ts";
import type { StoreView } from "../../../../store/store-view.ts";
import type { WatchEvent } from "../../../../store/watch/watcher.ts";
import { QueueIndex, type ReadKeys } from "./queue-index.ts";

/** Size of the events that are read before yielding. */
const EVENTS_BYTES_MAX = 1024 * 1024;

/** The indexes of one store. They check no permissions: a take has read the same ranges as its caller before. */
export class QueueIndexes implements CandidateFinder {
  readonly #member: { readonly store: StoreView };
  readonly #yieldToOthers: () => Promise<void> | undefined;
  /** By the prefix of the queue, and by that of the range. */
  readonly #queues = new Map<string, Map<Bytes, QueueIndex>>();
  /** All indexes show this revision, so that the history is read once for all of them. */
  #revision = 0;
  readonly #read: ReadKeys = (range, limit) => {
    const { store } = this.#member;
    const revision = this.#revision === store.revision ? 0 : this.#revision;
    return store.range(readOf(range, { revision, limit, keysOnly: true, skipCount: true }));
  };

  constructor(member: { readonly store: StoreView }, yieldToOthers: () => Promise<void> | undefined) {
    this.#member = member;
    this.#yieldToOthers = yieldToOthers;
  }

  /** Each step is synchronous and leaves the indexes consistent, so concurrent searches share their work and wait for no other. */
  async find(query: CandidateQuery): Promise<FoundCandidates> {
    for (; ; await this.#yieldToOthers()) {
      try {
        this.#catchUp();
        const ranges = this.#revision < query.revision ? undefined : this.#search(query);
        if (ranges !== undefined) return { ranges, revision: this.#revision };
      } catch (error) {
        this.#reset(); // an update may be incomplete
        throw error;
      }
    }
  }

  /** Returns undefined if it needs another step. */
  #search({ queuePrefix, prefixes, count, freed }: CandidateQuery): Candidates[] | undefined {
    const indexes = this.#queues.get(queuePrefix) ?? new Map<Bytes, QueueIndex>();
    this.#queues.set(queuePrefix, indexes);
    const ranges: Candidates[] = [];
    for (const prefix of prefixes) {
      const index = indexes.get(prefix) ?? new QueueIndex(queuePrefix, keysUnder(prefix), this.#read);
      indexes.set(prefix, index);
      const found = index.find(count, freed);
      if (found === undefined) return undefined;
      ranges.push(found);
    }
    this.#prune(queuePrefix);
    return ranges;
  }

  /** Applies the next part of the history, or drops the indexes if building them again costs less. */
  #catchUp(): void {
    const { store } = this.#member;
    if (store.revision === this.#revision) return;
    if (this.#revision < store.compactedRevision || !this.#isWorthUpdating(store.revision - this.#revision)) return this.#reset();
    const options = { noPut: false, noDelete: false, prevKv: false, isBrief: true, isDense: true, onReady: (): void => {} } as const;
    const watcher = store.watch({ ...keysUnder(QUEUES_PREFIX), ...options, startRevision: this.#revision + 1 });
    try {
      const taken = watcher.take(EVENTS_BYTES_MAX);
      if (taken?.kind === "compacted" || taken?.isUnfinished === true) return this.#reset();
      const synced = watcher.isSynced() ? (store.queuedRevision ?? store.revision) : 0;
      this.#revision = Math.max(this.#revision, taken?.revision ?? 0, synced);
      for (const event of taken?.events ?? []) this.#apply(event);
    } finally {
      watcher.close();
    }
  }

  /** Whether reading this many revisions costs less than building the indexes again. */
  #isWorthUpdating(revisions: number): boolean {
    let sum = 0;
    for (const indexes of this.#queues.values())
      for (const { rebuildCost } of indexes.values()) if ((sum += rebuildCost) >= revisions) return true;
    return false;
  }

  #apply({ type, kv: { key } }: WatchEvent): void {
    const queuePrefix = key.slice(0, key.indexOf("/", QUEUES_PREFIX.length) + 1);
    const indexes = this.#queues.get(queuePrefix);
    if (indexes === undefined) return;
    const groups = `${queuePrefix}${PART.groups}`;
    for (const index of indexes.values()) {
      if (key.startsWith(groups)) index.updateGroup(nameOfSegment(key.slice(groups.length)), type === "put");
      else index.updateMessage(key, type === "put");
    }
    this.#prune(queuePrefix);
  }

  #prune(queuePrefix: string): void {
    const indexes = this.#queues.get(queuePrefix)!;
    for (const [prefix, { isUseful }] of indexes) if (!isUseful) indexes.delete(prefix);
    if (indexes.size === 0) this.#queues.delete(queuePrefix);
  }

  #reset(): void {
    this.#queues.clear();
    this.#revision = this.#member.store.revision;
  }
}
