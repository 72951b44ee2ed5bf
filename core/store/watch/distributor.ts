/**
 * Finds the groups of watchers that see a revision, and queues its events for them. Groups come and go between the steps of this work, and
 * their watchers take events. So each group gets all its events of a revision in one step.
 */
import type { RevisionRecord, VersionStore } from "../version-store-port.ts";
import { Backlog, type Telling, holderOf } from "./backlog.ts";
import { LongRevision, type SortedKeys, sortedKeysOf } from "./long-revision.ts";
import type { RangeIndex } from "./range-index.ts";
import { NO_DELETE, PREV_KV, RecordEvents } from "./record-events.ts";
import type { Place, WatchGroup, WatchLimits } from "./watch-group.ts";
import type { WatchEvent } from "./watcher.ts";

/**
 * The keys of a long revision are searched for each watched range, if there are at most so many ranges for each key. With more, it is quicker
 * to read all keys and look for their ranges.
 */
const RANGES_PER_KEY = 4;
/** Pairs of a key and a watched range whose events are queued: so many for each of `historyLooksMax`, and so many more for each key. */
const PAIRS_PER_LOOK = 2;
const OVERLAP_USUAL = 4;
/** Number of revisions whose events may wait to be made. */
const UNREAD_MAX = 32;
/** Further pairs that are counted to estimate the work for a revision. */
const COUNTED_PAIRS = 1_000;
/** A search in a long revision takes as long as so many keys. */
const SEARCH_SIZE = 6;

export interface DistributorOptions<P extends Place> {
  /** The groups of each range, linked by `sibling`. */
  readonly ranges: RangeIndex<WatchGroup<P>>;
  readonly limits: WatchLimits;
  readonly store: () => VersionStore;
  readonly onQueued: (group: WatchGroup<P>, events: number) => void;
}

type Hold = ReturnType<typeof holderOf>;

export class Distributor<P extends Place> {
  readonly #options: DistributorOptions<P>;
  readonly backlog: Backlog;
  /** Long revisions that some group may still have to read. `isOld`: only that keeps them from being freed. */
  #unread: { readonly long: LongRevision; isOld: boolean }[] = [];

  constructor(options: DistributorOptions<P>) {
    this.#options = options;
    this.backlog = new Backlog(options.limits.historyLooksMax / 2);
  }

  /** Must be called right after the revision was committed. */
  add(record: RevisionRecord): void {
    const store = this.#options.store();
    const { parts } = record;
    const events = new RecordEvents(record, (kv) => store.before(kv), parts);
    const hold = holderOf(store, record.revision - 1);
    const steps = events.length === 1 ? this.#single(events) : this.#several(events, parts?.isSorted === true ? parts : null, hold);
    this.backlog.add(steps, () => ({ release: hold(), size: this.#sizeOf(events) }));
  }

  /** Estimates the work for a revision. Much of it is not counted, since that would take as long. */
  #sizeOf(events: RecordEvents): number {
    const { ranges } = this.#options;
    const most = events.length + SEARCH_SIZE * ranges.size;
    if (events.isLong) return most;
    let pairs = 0;
    for (let at = 0; at < events.length; at++)
      for (const _ of ranges.containing(events.key(at))) if (++pairs > OVERLAP_USUAL * events.length + COUNTED_PAIRS) return most;
    return events.length + pairs;
  }

  *#single(events: RecordEvents): Telling {
    for (const first of this.#options.ranges.containing(events.key(0))) {
      for (let group: WatchGroup<P> | null = first; group !== null; group = group.sibling) {
        const batch = group.needs(events.revision) ? events.only(group.flags) : undefined;
        if (batch === undefined) continue;
        group.push(batch);
        this.#options.onQueued(group, 1);
      }
      yield 1;
    }
  }

  /** @param deleted the keys, if all were deleted in their order */
  *#several(events: RecordEvents, deleted: SortedKeys | null, hold: Hold): Telling {
    const { ranges, limits, onQueued } = this.#options;
    const { length, revision } = events;
    const isLong = deleted !== null && length > limits.historyLooksMax && ranges.size <= RANGES_PER_KEY * length;
    const lists = isLong ? null : yield* this.#listsOf(events);
    if (lists === null) return yield* this.#long(events, deleted ?? (yield* sortedKeysOf(events)), deleted === null ? 0 : NO_DELETE, hold);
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
    let pairsLeft = PAIRS_PER_LOOK * limits.historyLooksMax + OVERLAP_USUAL * events.length;
    for (let at = 0; at < events.length; at++) {
      for (const first of ranges.containing(events.key(at))) {
        if (--pairsLeft < 0) return null;
        for (let group: WatchGroup<P> | null = first; group !== null; group = group.sibling) {
          const event = events.event(at, group.flags);
          if (event === undefined) continue;
          const list = lists.get(group);
          if (list === undefined) lists.set(group, [event]);
          else list.push(event);
        }
        yield 1;
      }
      yield 1;
    }
    return lists;
  }

  /** Only finds out who gets events of this revision. @param excluding flags of groups that get none */
  *#long(record: RecordEvents, keys: SortedKeys, excluding: number, hold: Hold): Telling {
    const long = new LongRevision(record, keys, hold());
    for (const first of this.#options.ranges.items()) {
      for (let group: WatchGroup<P> | null = first; group !== null; group = group.sibling) {
        const events = group.needs(long.revision) && (group.flags & excluding) === 0 ? long.eventsFor(group) : undefined;
        if (events === undefined) continue;
        if ((group.flags & PREV_KV) !== 0) long.readPrevious();
        group.pushLong(events);
        this.#options.onQueued(group, events.length);
      }
      yield SEARCH_SIZE;
    }
    long.distributed();
    if (!long.isRead) this.#unread = [...this.#unread.filter((one) => !one.long.isRead), { long, isOld: false }];
    yield* this.#limitUnread();
  }

  /** The limits of the queues do not count events that are not made yet. Those who are too far behind read the history instead. */
  *#limitUnread(): Telling {
    const readers = (): number => this.#unread.reduce((sum, { long }) => sum + long.readers, 0);
    while (this.#unread.length > UNREAD_MAX || (this.#unread.length > 1 && readers() > this.#options.limits.queuedEventsMax / 2))
      yield* this.#giveUp(this.#unread.shift()!.long);
  }

  /** A client that has not read a revision between two compactions must not keep the store from freeing it. */
  compacted(revision: number): void {
    const { ranges } = this.#options;
    const passed = this.#unread.filter(({ long }) => long.revision <= revision && !long.isRead);
    const old = passed.filter(({ isOld }) => isOld);
    for (const one of passed) one.isOld = true;
    this.#unread = this.#unread.filter((one) => !one.long.isRead && !old.includes(one));
    for (const { long } of old) this.backlog.add(this.#giveUp(long), () => ({ size: ranges.size }));
  }

  *#giveUp({ revision }: LongRevision): Telling {
    for (const first of this.#options.ranges.items()) {
      for (let group: WatchGroup<P> | null = first; group !== null; group = group.sibling) {
        if (group.isReading(revision)) group.dropUpTo(revision);
      }
      yield 1;
    }
  }

  /** Must be called when all queues were discarded. */
  reset(): void {
    this.#unread = [];
  }
}
