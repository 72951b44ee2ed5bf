/**
 * Distributes the changes of the store to watchers. The state machine passes each revision to the hub as it is committed. Watchers are
 * notified at the next flush, once, and take the events at their own pace.
 *
 * The only state of a watcher is the next revision that it needs. Watchers of the same range share a limited queue of recent events
 * (`WatchGroup`). If a watcher starts in the past or is too slow, its position is no longer in the queue, and it reads the history of the
 * store until it has caught up. There is no transition in which events could be lost or repeated, and a slow watcher affects no other one.
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { assert, must, verify } from "../../invariant.ts";
import type { KeyRange } from "../command.ts";
import { isInRange } from "../mvcc/key-range.ts";
import type { RevisionRecord, VersionStore } from "../version-store-port.ts";
import { Distributor } from "./distributor.ts";
import { HistoryBatch } from "./history-batch.ts";
import { LongEvents } from "./long-revision.ts";
import { PrefixVersions } from "./prefix-versions.ts";
import { RangeIndex } from "./range-index.ts";
import { type Before, NO_DELETE, NO_PUT, PREV_KV, RecordEvents, eventBytes } from "./record-events.ts";
import { WatchCount, weightOf } from "./watch-count.ts";
import { type Tally, WATCH_LIMITS, WatchGroup, type WatchLimits } from "./watch-group.ts";
import type { WatchEvent, WatchOptions, WatchTake, Watcher } from "./watcher.ts";

/** Number of flush slices that fit into the budget of one `take`. */
export const FLUSH_SLICES = 5;
/** Cost of notifying a watcher, in keys scanned. */
const LISTENER_COST = 20;
/** A watcher is dense after this many events, with at least one per this many revisions. It then scans all revisions. */
const DENSE = 8;
/** Number of changes in a slice of the history. Each is read whole, and kept until the next slice. */
export const HISTORY_SLICE_KEYS = 1_000;

/** Statistics of a hub. */
export interface WatchStats {
  /** Number of open watchers. */
  readonly watchers: number;
  /** Number of watched ranges. The same range with different filters counts several times. */
  readonly groups: number;
  /** Number of watchers that had not taken everything at the last flush. */
  readonly unread: number;
  /** Number of events in all queues. */
  readonly queuedEvents: number;
  /** Number of events queued since the start. An event counts once for each group, regardless of the number of watchers in it. */
  readonly eventsQueued: number;
  /** Number of events that watchers have taken since the start. */
  readonly eventsTaken: number;
  /** Number of times that a watcher had to read the history. */
  readonly historyReads: number;
}

class HubWatcher implements Watcher {
  next: number;
  unread = false;
  at = 0;
  /** Whether `take` has returned everything, or was not called yet, so that the next flush has to notify this watcher. */
  waiting = true;
  /** Whether it is about to be notified. */
  isDue = false;
  /** The requested start revision, if it is in the past. Null after the first `take`, or once a compacted one is read completely. */
  start: number | null;
  readonly onReady: () => void;
  /** The events of a long revision in the history that is being read. */
  long: LongEvents | null = null;
  /** Whether many recently read revisions had events for this watcher, so that searching for matching revisions saves nothing. */
  isDense = false;
  /** Whether it counts towards the limit of watches. */
  isCounted = true;
  /** The first revision after the events that were dropped under memory pressure; 0 if none were dropped. */
  lostBefore = 0;
  /** null after the watcher was closed. */
  group: WatchGroup<HubWatcher> | null = null;
  readonly #hub: WatchHub;

  constructor(hub: WatchHub, next: number, start: number | null, onReady: () => void) {
    this.#hub = hub;
    this.next = next;
    this.start = start;
    this.onReady = onReady;
  }

  take(bytesMax: number): WatchTake | undefined {
    const { group } = this;
    if (group === null) return undefined;
    const taken = this.#hub.takeFor(this, group, bytesMax);
    if (taken?.kind === "events") this.#hub.eventsTaken += taken.events.length;
    const isStuck = taken === undefined && group.isBehind(this);
    assert(!isStuck, () => `a watcher that needs revision ${this.next} gets nothing, although there are events for it`);
    const isNext = taken?.kind !== "events" || taken.revision === this.next - 1;
    assert(isNext, () => `a watcher has taken all events up to another revision than ${this.next - 1}, and continues after that`);
    group.moved(this);
    this.waiting = taken === undefined;
    if (this.next !== this.start || !this.#hub.isCompactedAt(this.next)) this.start = null;
    return taken;
  }

  isSynced(): boolean {
    return this.group !== null && !this.group.isBehind(this);
  }

  close(): void {
    const { group } = this;
    if (group === null) return;
    this.group = null;
    this.long = null;
    this.#hub.leave(this, group);
  }
}

/** The part of the history from revision `from` up to, but not including, `end`. */
interface HistorySlice {
  readonly from: number;
  readonly end: number;
  readonly records: readonly RecordEvents[];
}

/** All watchers of a store. */
export class WatchHub {
  /** See `StoreView.prefixVersions`. */
  prefixVersions = new PrefixVersions();
  #store: VersionStore;
  /** The groups of each range, linked by `sibling`. */
  readonly #ranges = new RangeIndex<WatchGroup<HubWatcher>>();
  readonly #tally: Tally;
  readonly #count: WatchCount;
  #watchers = 0;
  #groups = 0;
  #eventsQueued = 0;
  /** Changed by the watchers. See `WatchStats`. */
  eventsTaken = 0;
  #historyReads = 0;
  /** All revisions up to this one were passed to `committed`, or existed before the hub. */
  #known: number;
  readonly #dirty: WatchGroup<HubWatcher>[] = [];
  readonly #due: HubWatcher[] = [];
  readonly #distributor: Distributor<HubWatcher>;
  #slice: HistorySlice | null = null;
  readonly #before: Before = (kv) => this.#store.before(kv);

  constructor(store: VersionStore, limits: WatchLimits = WATCH_LIMITS, count = new WatchCount(limits.watchersMax)) {
    this.#count = count;
    this.#store = store;
    this.#tally = { limits, queuedEvents: 0, unread: 0 };
    this.#known = store.revision;
    const onQueued = (group: WatchGroup<HubWatcher>, events: number): void => {
      this.#eventsQueued += events;
      this.#markDirty(group);
    };
    this.#distributor = new Distributor({ ranges: this.#ranges, limits, store: () => this.#store, onQueued });
  }

  stats(): WatchStats {
    return {
      watchers: this.#watchers,
      groups: this.#groups,
      unread: this.#tally.unread,
      queuedEvents: this.#tally.queuedEvents,
      eventsQueued: this.#eventsQueued,
      eventsTaken: this.eventsTaken,
      historyReads: this.#historyReads,
    };
  }

  /** See `StoreView.watchedRanges`. */
  *watchedRanges(): Generator<KeyRange, void, void> {
    for (const first of this.#ranges.wideItems()) {
      let group: WatchGroup<HubWatcher> | null = first;
      while (group !== null && !group.watchers.some(({ isCounted }) => isCounted)) group = group.sibling;
      if (group !== null) yield group;
    }
  }

  // ---- called by the state machine

  /** Queues the events of a revision, or begins to. Must be called once for each revision, in order, right after it was committed. */
  committed(record: RevisionRecord): void {
    assert(record.revision === this.#known + 1, () => `revision ${record.revision} was committed after ${this.#known}`);
    this.#known = record.revision;
    this.prefixVersions.committed(record);
    if (this.#groups > 0) this.#distributor.add(record);
  }

  #markDirty(group: WatchGroup<HubWatcher>): void {
    if (group.dirty) return;
    group.dirty = true;
    this.#dirty.push(group);
  }

  /** Handles a compaction. Watchers that still needed older revisions detect it in their next `take`. */
  compacted(revision: number): void {
    this.#slice = null; // do not keep versions in memory that the store has dropped
    this.#distributor.compacted(revision);
  }

  /**
   * Frees the events of long revisions. Watchers that have started to read one are closed as if by a compaction, which clients already
   * handle. O(n). @returns the number of these watchers
   */
  shed(): number {
    this.#slice = null;
    let ended = 0;
    for (const first of this.#ranges.items()) {
      for (let group: WatchGroup<HubWatcher> | null = first; group !== null; group = group.sibling) {
        const started = group.lastStarted;
        for (const watcher of group.watchers) {
          const revision = Math.max(watcher.long?.revision ?? 0, watcher.next <= started ? started : 0);
          if (revision === 0) continue;
          [watcher.lostBefore, watcher.long] = [revision + 1, null];
          ended++;
        }
        if (started > 0) group.dropUpTo(started);
      }
    }
    this.#distributor.forgetEvents();
    return ended;
  }

  /**
   * Handles the replacement of the state by a newer one, from a snapshot of the leader. Watchers remain open. They are notified at the next
   * flush and continue at their position, with the history of the new state.
   */
  restored(store: VersionStore): void {
    assert(
      store.revision >= this.#known,
      () => `cannot replace the state at revision ${this.#known} with an older one at ${store.revision}`,
    );
    this.#distributor.backlog.work(Infinity);
    this.prefixVersions = new PrefixVersions();
    this.#store = store;
    this.#slice = null;
    for (const first of this.#ranges.items()) {
      for (let group: WatchGroup<HubWatcher> | null = first; group !== null; group = group.sibling) {
        group.reset(this.#known, store.revision + 1);
        this.#markDirty(group);
      }
    }
    this.#distributor.reset();
    this.#known = store.revision;
  }

  /**
   * Notifies all watchers that are waiting and have new events. Call after a batch of commands. Each watcher is notified only once until it
   * has taken everything.
   */
  flush(): void {
    while (!this.flushSlice());
  }

  /** Runs about a millisecond of `flush`. @returns whether it finished. If not, call it again soon */
  flushSlice(): boolean {
    if (this.#distributor.backlog.isEmpty) this.#distributor.forgetAdmitted();
    if (this.#isNotified) return true;
    const slice = Math.ceil(this.#tally.limits.historyScanMax / FLUSH_SLICES);
    this.#distributor.backlog.work(slice / 2);
    for (const group of this.#dirty.splice(0, slice)) {
      group.dirty = false;
      for (const watcher of group.watchers) {
        if (!group.mark(watcher) || !watcher.waiting || watcher.isDue) continue;
        watcher.isDue = true;
        this.#due.push(watcher);
      }
      group.forgetRead();
      verify(() => group.check());
    }
    // Call the listeners last: they may open and close watchers and take events.
    for (const watcher of this.#due.splice(0, Math.ceil(slice / LISTENER_COST))) {
      watcher.isDue = false;
      if (!watcher.waiting || watcher.group?.isBehind(watcher) !== true) continue;
      watcher.waiting = false;
      watcher.onReady();
    }
    return this.#isNotified;
  }

  get #isNotified(): boolean {
    return this.#distributor.backlog.isEmpty && this.#dirty.length === 0 && this.#due.length === 0;
  }

  /** See `StoreView.queuedRevision`. */
  get queuedRevision(): number {
    return (this.#distributor.firstWaiting ?? this.#known + 1) - 1;
  }

  /**
   * Admission control for writes. While watchers lag, refuses a write that matches thousands of ranges, or they would fall ever further
   * behind. @param written returns the write's keys; only called if that many ranges exist
   */
  admit(written: () => readonly { readonly key: Bytes }[]): boolean {
    return this.#distributor.admit(written);
  }

  /** See `StoreView.untilEventsQueued`. */
  untilQueued(): Promise<void> | undefined {
    return this.#distributor.backlog.untilDone();
  }

  /** Checks that every watcher is found by the keys of its range, and that the totals are right. O(n). @throws InvariantError */
  check(): void {
    this.#ranges.check();
    let [watchers, groups, unread, queued] = [0, 0, 0, 0];
    for (const first of this.#ranges.items()) {
      const isNotified = [...this.#ranges.containing(first.key)].includes(first) || !isInRange(first.key, first);
      assert(isNotified, () => `watchers of ${JSON.stringify(first.key)} are not notified of that key`);
      const flags = new Set<number>();
      for (let group: WatchGroup<HubWatcher> | null = first; group !== null; group = group.sibling) {
        const name = `a group of watchers of ${JSON.stringify(group.key)}`;
        assert(this.#ranges.get(group) === first, () => `${name} is not found by its range`);
        assert(!flags.has(group.flags), () => `${name} exists twice`);
        assert(group.watchers.length > 0, () => `${name} is empty`);
        assert(!group.dirty || this.#dirty.includes(group), () => `${name} has events, but the next flush passes it over`);
        assert(group.from <= this.#known + 1, () => `${name} begins at revision ${group.from}, but only ${this.#known} is known`);
        for (const watcher of group.watchers) {
          assert(watcher.group === group, () => `${name} contains a watcher of another one`);
          const isNotified = group.dirty || watcher.isDue || !watcher.waiting || watcher.start !== null || !group.isBehind(watcher);
          assert(isNotified, () => `${name} contains a watcher that was not notified of its events`);
        }
        group.check();
        flags.add(group.flags);
        groups++;
        watchers += group.watchers.length;
        unread += group.unreadBy;
        queued += group.queuedEvents;
      }
    }
    assert(groups === this.#groups, () => `there are ${groups} groups of watchers, but ${this.#groups} are counted`);
    assert(watchers === this.#watchers, () => `there are ${watchers} watchers, but ${this.#watchers} are counted`);
    assert(unread === this.#tally.unread, () => `${unread} watchers are behind, but ${this.#tally.unread} are counted`);
    assert(queued === this.#tally.queuedEvents, () => `${queued} events are queued, but ${this.#tally.queuedEvents} are counted`);
  }

  // ---- called by readers

  /**
   * Opens a watcher. If it starts in the past, the reader must call `take` once. After that, `onReady` reports new events.
   * @throws QuorateError tooManyWatches
   */
  open(options: WatchOptions): Watcher {
    if (options.isBrief !== true) this.#count.admit(weightOf(options));
    const { revision } = this.#store;
    const next = options.startRevision > 0 ? options.startRevision : revision + 1;
    const flags = (options.noPut ? NO_PUT : 0) | (options.noDelete ? NO_DELETE : 0) | (options.prevKv ? PREV_KV : 0);
    const watcher = new HubWatcher(this, next, next <= revision ? next : null, options.onReady);
    watcher.isCounted = options.isBrief !== true;
    watcher.isDense = options.isDense === true;
    const first = this.#ranges.get(options);
    let group: WatchGroup<HubWatcher> | null = first ?? null;
    while (group !== null && group.flags !== flags) group = group.sibling;
    if (group !== null) group.add(watcher);
    else {
      group = new WatchGroup(options, flags, revision + 1, watcher, this.#tally);
      group.sibling = first ?? null;
      this.#ranges.set(options, group);
      this.#groups++;
    }
    watcher.group = group;
    this.#watchers++;
    if (watcher.isCounted) this.#count.opened(weightOf(options));
    return watcher;
  }

  /** Removes a closed watcher. Only for `HubWatcher`. */
  leave(watcher: HubWatcher, group: WatchGroup<HubWatcher>): void {
    this.#watchers--;
    if (watcher.isCounted) this.#count.closed(weightOf(group));
    group.remove(watcher);
    if (group.watchers.length > 0) return;
    this.#groups--;
    const first = must(this.#ranges.get(group), () => "the range of a watcher is not in the index");
    if (first !== group) {
      let before = first;
      while (before.sibling !== group) before = before.sibling!;
      before.sibling = group.sibling;
    } else if (group.sibling === null) this.#ranges.delete(group);
    else this.#ranges.set(group, group.sibling);
  }

  /** Only for `HubWatcher`. */
  isCompactedAt(revision: number): boolean {
    return this.#store.compactedRevision === revision;
  }

  /** Returns the next events for a watcher. Only for `HubWatcher`. */
  takeFor(watcher: HubWatcher, group: WatchGroup<HubWatcher>, bytesMax: number): WatchTake | undefined {
    if (watcher.lostBefore > 0) {
      watcher.close();
      return { kind: "compacted", compactRevision: watcher.lostBefore };
    }
    if (watcher.next < group.from) {
      const taken = this.#takeHistory(watcher, group, bytesMax);
      if (taken !== undefined) return taken;
    }
    return group.take(watcher, bytesMax);
  }

  /**
   * Reads the history for a watcher. @returns undefined if it contains no further events; the watcher's position is then at or after
   * `group.from`
   */
  #takeHistory(watcher: HubWatcher, group: WatchGroup<HubWatcher>, bytesMax: number): WatchTake | undefined {
    const compactRevision = this.#compactionAgainst(watcher, group);
    if (compactRevision !== undefined) {
      watcher.close();
      return { kind: "compacted", compactRevision };
    }
    this.#historyReads++;
    const before = watcher.next;
    const batch = new HistoryBatch(this.#tally.limits.historyScanMax, bytesMax);
    const longRecord = this.#readHistory(watcher, group, batch);
    const isEmpty = batch.events.length === 0;
    // A long revision is returned by itself, so after other events it waits for the next take.
    if (longRecord !== undefined && isEmpty) return this.#takeLong(watcher, group, longRecord);
    this.#assertAdvanced(watcher, before);
    if (isEmpty && watcher.next >= group.from) return undefined;
    watcher.isDense = batch.events.length >= Math.max(DENSE, (watcher.next - before) / DENSE);
    return batch.asTake(watcher.next - 1);
  }

  #assertAdvanced({ next }: HubWatcher, before: number): void {
    assert(next > before, () => `reading the history from revision ${before} on made no progress`);
    assert(next <= this.#store.revision + 1, () => `a watcher has read the history up to ${next}, which does not exist yet`);
  }

  /** @returns the revision to report if a compaction has removed what the watcher needs */
  #compactionAgainst(watcher: HubWatcher, group: WatchGroup<HubWatcher>): number | undefined {
    const { compactedRevision } = this.#store;
    // A watcher that explicitly starts at the compacted revision gets its events without previous versions, as in etcd. One that has reached
    // it while reading may refer to versions that are freed, so it is closed.
    if (watcher.next < compactedRevision || (watcher.next === compactedRevision && watcher.start !== compactedRevision)) {
      return compactedRevision;
    }
    // Names the first revision that can be watched, so that a client that retries there is not refused again.
    if (watcher.next === compactedRevision && this.#mayMissDeletion(group)) return compactedRevision + 1;
    return undefined;
  }

  /**
   * Adds revisions to the batch and advances the watcher, until the batch is full or the watcher has reached the queue of its group.
   * @returns the next revision if it is too long for a batch, which also ends the read
   */
  #readHistory(watcher: HubWatcher, group: WatchGroup<HubWatcher>, batch: HistoryBatch): RecordEvents | undefined {
    // The index no longer has the keys that the compacted revision has deleted.
    const usesIndex = watcher.next !== this.#store.compactedRevision && !watcher.isDense && watcher.long === null;
    const changed = usesIndex ? batch.search((budget) => this.#store.changedIn?.(group, watcher.next, budget)) : undefined;
    const { historySliceBytes } = this.#tally.limits;
    let passed = 0;
    while (watcher.next < group.from && !batch.isFull) {
      if (changed !== undefined) {
        while ((changed[passed] ?? Infinity) < watcher.next) passed++;
        watcher.next = Math.min(changed[passed] ?? Infinity, group.from);
        if (watcher.next === group.from) break;
      }
      const { records, end } =
        changed === undefined ? this.#history(watcher.next, historySliceBytes) : this.#changeFor(group, watcher.next);
      for (let at = firstAtOrAfter(records, watcher.next); at < records.length && !batch.isFull; at++) {
        const record = records[at]!;
        if (record.isLong) return record;
        batch.count(record, appendEvents(record, group, batch.events));
        watcher.next = record.revision + 1;
      }
      if (!batch.isFull) watcher.next = end;
    }
    return undefined;
  }

  /** Whether the compacted revision may have had a deletion for this group that the store does not know. */
  #mayMissDeletion({ key, end, flags }: WatchGroup<HubWatcher>): boolean {
    const store = this.#store;
    if ((flags & NO_DELETE) !== 0 || store.lacksCompactedDeletions !== true) return false;
    return end !== EMPTY || store.get(key, store.compactedRevision) === undefined;
  }

  /** Creates further events of a long revision, and returns them once they are complete. */
  #takeLong(watcher: HubWatcher, group: WatchGroup<HubWatcher>, record: RecordEvents): WatchTake {
    const { revision } = record;
    if (watcher.long?.revision !== revision) watcher.long = new LongEvents(record, group);
    watcher.next = revision;
    const { long } = watcher;
    if (!long.step(this.#tally.limits.historyScanMax)) return { kind: "events", events: [], revision: revision - 1, isUnfinished: true };
    watcher.long = null;
    watcher.next = revision + 1;
    return { kind: "events", events: long.events, revision };
  }

  /** Returns a revision in which a key of the range has changed. For a single key, the others of a transaction are not read. */
  #changeFor({ key, end }: KeyRange, revision: number): HistorySlice {
    const store = this.#store;
    const isOneOfMany = end === EMPTY && revision > store.compactedRevision && (store.outline?.(revision).length ?? 1) > 1;
    const kv = isOneOfMany ? store.changeOf?.(key, revision) : undefined;
    if (kv === undefined) return this.#history(revision, 0);
    return { from: revision, end: revision + 1, records: [new RecordEvents({ revision, kvs: [kv] }, this.#before)] };
  }

  /** Returns a slice of the history that contains `revision`, which must not be after the store's. */
  #history(revision: number, bytesMax: number): HistorySlice {
    const cached = this.#slice;
    if (cached !== null && cached.from <= revision && revision < cached.end) return cached;
    const records = this.#store
      .revisions(revision, bytesMax, HISTORY_SLICE_KEYS)
      .map((record) => new RecordEvents(record, this.#before, record.parts));
    const first = records[0]?.revision ?? revision;
    const end = (records.at(-1)?.revision ?? this.#store.revision) + 1;
    // Only the first revision and the compacted one can have no changes.
    const isWhole = first === revision || revision <= Math.max(1, this.#store.compactedRevision);
    assert(isWhole, () => `the history from revision ${revision} on begins with ${first}`);
    assert(
      records.length === 0 || end - first === records.length,
      () => `the history from ${first} to ${end - 1} has ${records.length} revisions`,
    );
    this.#slice = { from: revision, end, records };
    return this.#slice;
  }
}

/** Appends the events of a revision that belong to the group. @returns their size in bytes */
function appendEvents(record: RecordEvents, group: WatchGroup<HubWatcher>, events: WatchEvent[]): number {
  let bytes = 0;
  for (let at = 0; at < record.length; at++) {
    if (!isInRange(record.key(at), group)) continue;
    const event = record.event(at, group.flags);
    if (event === undefined) continue;
    events.push(event);
    bytes += eventBytes(event);
  }
  return bytes;
}

/** Index of the first revision at or after the given one; the length of the array if there is none. */
function firstAtOrAfter(records: readonly RecordEvents[], revision: number): number {
  let low = 0;
  let high = records.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (records[middle]!.revision < revision) low = middle + 1;
    else high = middle;
  }
  return low;
}
