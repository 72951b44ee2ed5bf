/**
 * Finds the watch groups that match a revision, and queues its events for them. Between steps, groups are added and removed and watchers
 * take events, so each group gets all its events of a revision in one step.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { costOfBytes } from "../mvcc/read-budget.ts";
import type { RevisionRecord, VersionStore } from "../version-store-port.ts";
import { Backlog, type DispatchSteps } from "./backlog.ts";
import { LongRevision, type SortedKeys, sortedKeysOf } from "./long-revision.ts";
import type { RangeIndex } from "./range-index.ts";
import { NO_DELETE, PREV_KV, RecordEvents } from "./record-events.ts";
import { PinnedRevision } from "./pinned-revision.ts";
import type { WatchPosition, WatchGroup, WatchLimits } from "./watch-group.ts";
import type { WatchEvent } from "./watcher.ts";

/**
 * Up to this many watched ranges per key, each range is looked up in the keys of a long revision. With more, it is faster to read all keys
 * and look up their ranges.
 */
const RANGES_PER_KEY = 4;
/** Limit for the (key, range) pairs that are queued eagerly: a multiple of `historyScanMax`, plus `OVERLAP_USUAL` per key. */
const PAIRS_FACTOR = 2;
const OVERLAP_USUAL = 4;
/** Maximum number of long revisions whose events have yet to be created. */
const UNREAD_MAX = 32;
/** The cost of a write is counted exactly up to this many slices per key, and estimated beyond that. */
const COUNTED_SLICES = 0.2;
/** Cost of a search in a long revision, in keys scanned. */
const SEARCH_COST = 6;

export interface DistributorOptions<P extends WatchPosition> {
  /** The groups of each range, linked by `sibling`. */
  readonly ranges: RangeIndex<WatchGroup<P>>;
  readonly limits: WatchLimits;
  readonly store: () => VersionStore;
  readonly onQueued: (group: WatchGroup<P>, events: number) => void;
}

export class Distributor<P extends WatchPosition> {
  readonly #options: DistributorOptions<P>;
  readonly backlog: Backlog;
  readonly #slice: number;
  /** The revisions in the backlog. */
  readonly #waiting: number[] = [];
  /** Cost of large writes that are proposed but not yet applied. */
  #admitted = 0;
  /** Long revisions that some group may still have to read. `isOld`: already compacted, and retained only for these groups. */
  #unread: { readonly long: LongRevision; isOld: boolean }[] = [];

  constructor(options: DistributorOptions<P>) {
    this.#options = options;
    this.#slice = options.limits.historyScanMax / 2;
    this.backlog = new Backlog(this.#slice);
  }

  /** Must be called right after the revision was committed. */
  add(record: RevisionRecord): void {
    const { parts, revision } = record;
    const pinned = new PinnedRevision(this.#options.store(), record);
    const events = new RecordEvents(record, pinned.before, parts);
    const steps = events.length === 1 ? this.#single(events) : this.#several(events, parts?.isSorted === true ? parts : null, pinned);
    this.backlog.add(steps, () => {
      const release = pinned.pin();
      const size = parts === undefined ? this.#sizeOf(record.kvs) : this.#searchSize(parts.length);
      this.#admitted = Math.max(0, this.#admitted - size);
      this.#waiting.push(revision);
      // Large deletions must be preceded by many writes, and `admit` refuses bursts of writes that match many ranges.
      const isRare = parts !== undefined || Math.min(size, this.#options.ranges.overlapMax) > this.#slice;
      return { size, bytes: pinned.bytes, isRare, release: () => (this.#waiting.shift(), release()) };
    });
  }

  /** The first revision whose events are not all queued; undefined if there is none. */
  get firstWaiting(): number | undefined {
    return this.#waiting[0];
  }

  /** See `WatchHub.admit`. */
  admit(written: () => readonly { readonly key: Bytes }[]): boolean {
    if (this.#options.ranges.overlapMax <= this.#slice) return true;
    const size = this.#sizeOf(written());
    if (size <= this.#slice) return true;
    if (this.backlog.isLate(this.#admitted)) return false;
    this.#admitted += size;
    return true;
  }

  /** Resets the cost of admitted writes, since some are never applied. */
  forgetAdmitted(): void {
    this.#admitted = 0;
  }

  /** Estimates the dispatch cost of writing these keys. Counting stops at a limit, because it is as slow as the dispatch itself. */
  #sizeOf(written: readonly { readonly key: Bytes }[]): number {
    const { ranges } = this.#options;
    const pairsMax = Math.min(this.#slice, COUNTED_SLICES * this.#slice * written.length);
    let pairs = 0;
    for (const { key } of written)
      for (const _ of ranges.containing(key))
        if (++pairs > pairsMax) return written.length === 1 ? ranges.overlapMax : this.#searchSize(written.length);
    return written.length + pairs;
  }

  #searchSize(keys: number): number {
    return keys + SEARCH_COST * this.#options.ranges.size;
  }

  *#single(events: RecordEvents): DispatchSteps {
    for (const first of this.#options.ranges.containing(events.key(0))) {
      for (let group: WatchGroup<P> | null = first; group !== null; group = group.sibling) {
        const batch = group.needs(events.revision) ? events.soleBatch(group.flags) : undefined;
        if (batch === undefined) continue;
        group.push(batch);
        this.#options.onQueued(group, 1);
      }
      yield 1;
    }
  }

  /** @param deleted the keys, if the revision only deleted keys, in byte order */
  *#several(events: RecordEvents, deleted: SortedKeys | null, pinned: PinnedRevision): DispatchSteps {
    const { ranges, limits, onQueued } = this.#options;
    const { length, revision } = events;
    const isLong = deleted !== null && length > limits.historyScanMax && ranges.size <= RANGES_PER_KEY * length;
    const lists = isLong ? null : yield* this.#listsOf(events);
    if (lists === null)
      return yield* this.#long(events, deleted ?? (yield* sortedKeysOf(events)), deleted === null ? 0 : NO_DELETE, pinned);
    for (const [group, list] of lists) {
      if (!group.needs(revision)) continue;
      group.push({ kind: "events", events: list, revision });
      onQueued(group, list.length);
      yield 1 + (list.length >> 4);
    }
  }

  /** @returns null if so many ranges overlap at the keys that an event for each pair would take too much memory */
  *#listsOf(events: RecordEvents): Generator<number, Map<WatchGroup<P>, WatchEvent[]> | null, void> {
    const { ranges, limits } = this.#options;
    const lists = new Map<WatchGroup<P>, WatchEvent[]>();
    let pairsLeft = PAIRS_FACTOR * limits.historyScanMax + OVERLAP_USUAL * events.length;
    for (let at = 0; at < events.length; at++) {
      let previousBytes = 0;
      const key = events.key(at);
      for (const first of ranges.containing(key)) {
        if (--pairsLeft < 0) return null;
        for (let group: WatchGroup<P> | null = first; group !== null; group = group.sibling) {
          const event = events.event(at, group.flags);
          if (event === undefined) continue;
          previousBytes ||= event.prev?.value.length ?? 0;
          const list = lists.get(group);
          if (list === undefined) lists.set(group, [event]);
          else list.push(event);
        }
        yield 1;
      }
      yield 1 + costOfBytes(key.length + previousBytes);
    }
    return lists;
  }

  /** Finds the matching groups without creating their events. @param excluding groups with these flags are skipped */
  *#long(record: RecordEvents, keys: SortedKeys, excluding: number, pinned: PinnedRevision): DispatchSteps {
    const long = new LongRevision(record, keys, pinned.pin());
    for (const first of this.#options.ranges.items()) {
      for (let group: WatchGroup<P> | null = first; group !== null; group = group.sibling) {
        const events = group.needs(long.revision) && (group.flags & excluding) === 0 ? long.eventsFor(group) : undefined;
        if (events === undefined) continue;
        if ((group.flags & PREV_KV) !== 0) long.readPrevious();
        group.pushLong(events);
        this.#options.onQueued(group, events.length);
      }
      yield SEARCH_COST;
    }
    long.distributed();
    if (!long.isRead) this.#unread = [...this.#unread.filter((one) => !one.long.isRead), { long, isOld: false }];
    yield* this.#limitUnread();
  }

  /** Bounds lazy events, which the queue limits do not count. Watchers that lag too far read the history instead. */
  *#limitUnread(): DispatchSteps {
    const readers = (): number => this.#unread.reduce((sum, { long }) => sum + long.readers, 0);
    while (this.#unread.length > UNREAD_MAX || (this.#unread.length > 1 && readers() > this.#options.limits.queuedEventsMax / 2))
      yield* this.#evict(this.#unread.shift()!.long);
  }

  /** A client that has not read a revision between two compactions must not keep the store from freeing it. */
  compacted(revision: number): void {
    const { ranges } = this.#options;
    const passed = this.#unread.filter(({ long }) => long.revision <= revision && !long.isRead);
    const old = passed.filter(({ isOld }) => isOld);
    for (const one of passed) one.isOld = true;
    this.#unread = this.#unread.filter((one) => !one.long.isRead && !old.includes(one));
    for (const { long } of old) this.backlog.add(this.#evict(long), () => ({ size: ranges.size, isRare: true }));
  }

  *#evict({ revision }: LongRevision): DispatchSteps {
    for (const first of this.#options.ranges.items()) {
      for (let group: WatchGroup<P> | null = first; group !== null; group = group.sibling) {
        if (group.isReading(revision)) group.dropUpTo(revision);
      }
      yield 1;
    }
  }

  /** Drops the events that are cached for sharing between groups. */
  forgetEvents(): void {
    for (const { long } of this.#unread) long.forgetEvents();
  }

  /** Must be called when all queues were discarded. */
  reset(): void {
    this.#unread = [];
  }
}
