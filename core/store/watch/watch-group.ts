/**
 * Watchers with the same range and filters share a group, and a queue of events that some of them have not taken yet. Events are therefore
 * matched, stored and merged only once, regardless of the number of watchers.
 *
 * The queue contains all events of the range since revision `from`, with one batch for each revision. Each watcher has a position, which is
 * the next revision that it needs. If this is before `from`, it has to read the history.
 *
 * Invariants: batches are in ascending order of revision, and none is before `from`. `lastRevision` is the revision of the last batch that
 * was ever queued. `unreadBy` is the number of watchers marked as unread.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { assert } from "../../invariant.ts";
import type { KeyRange } from "../command.ts";
import { isInRange } from "../mvcc/key-range.ts";
import type { LongEvents } from "./long-revision.ts";
import { type EventBatch, eventsBytes } from "./record-events.ts";

/** Limits of the hub. The defaults are `WATCH_LIMITS`; tests use smaller ones. */
export interface WatchLimits {
  /** Maximum number of watchers, together with those of v2 and of namespaces. */
  readonly watchersMax: number;
  /**
   * Maximum number of events in a queue, except that a revision is never split. Above it, the older half is dropped, and slow watchers read
   * the history instead.
   */
  readonly queueEventsMax: number;
  /** Maximum size of the keys and values in a queue, in bytes. */
  readonly queueBytesMax: number;
  /** Maximum number of events in all queues together. Above it, a queue that grows is halved. */
  readonly queuedEventsMax: number;
  /** Size of the slices in which history is read, in bytes. The last one is cached for other watchers at the same position. */
  readonly historySliceBytes: number;
  /** Maximum number of historical events that one `take` scans, whether they match or not. Also determines the slice size of `flush`. */
  readonly historyScanMax: number;
}

export const WATCH_LIMITS: WatchLimits = {
  watchersMax: 1_000_000,
  queueEventsMax: 4096,
  queueBytesMax: 8 * 1024 * 1024,
  queuedEventsMax: 1_000_000,
  historySliceBytes: 256 * 1024,
  historyScanMax: 10_000,
};

/** The position of a watcher in its group. */
export interface WatchPosition {
  /** The next revision that the watcher needs. */
  next: number;
  /** Whether the watcher has not taken everything that was queued at the last flush. */
  unread: boolean;
  /** Index in `watchers`. */
  at: number;
}

/** Limits and totals shared by all groups of a hub. */
export interface Tally {
  readonly limits: WatchLimits;
  queuedEvents: number;
  /** Number of watchers marked as unread. */
  unread: number;
}

/** The events of a revision. For a long revision, `long` creates them in steps. */
type QueuedBatch = EventBatch & { readonly long?: LongEvents };

/** Events that some watchers have not taken yet. Most groups have no queue most of the time. */
interface Queue {
  batches: QueuedBatch[];
  /** Number and size of the events. A batch counts once it is complete. */
  events: number;
  bytes: number;
}

const isWhole = ({ long }: QueuedBatch): boolean => long === undefined || long.isWhole;

/** The last merged batches, cached for the next watcher at the same position. */
interface Merged {
  readonly first: EventBatch;
  readonly last: EventBatch;
  readonly bytesMax: number;
  readonly batch: EventBatch;
}

/** All watchers with the same range and filters. */
export class WatchGroup<P extends WatchPosition> implements KeyRange {
  readonly key: Bytes;
  readonly end: Bytes;
  readonly flags: number;
  readonly #tally: Tally;
  /** The next group with the same range but different filters. */
  sibling: WatchGroup<P> | null = null;
  /** Unordered. Never empty while the group is in use. */
  readonly watchers: P[];
  /** Whether events were queued since the last flush. */
  dirty = false;
  #from: number;
  #lastRevision = 0;
  #unreadBy = 0;
  #queue: Queue | null = null;
  #merged: Merged | null = null;

  /** @param from revision of the next commit */
  constructor(range: KeyRange, flags: number, from: number, first: P, tally: Tally) {
    this.#tally = tally;
    this.watchers = [first]; // a literal, because push() would reserve capacity for more elements
    this.key = range.key;
    this.end = range.end;
    this.flags = flags;
    this.#from = from;
  }

  get from(): number {
    return this.#from;
  }

  /** Number of watchers that have not taken everything. */
  get unreadBy(): number {
    return this.#unreadBy;
  }

  get queuedEvents(): number {
    return this.#queue?.events ?? 0;
  }

  add(watcher: P): void {
    watcher.at = this.watchers.push(watcher) - 1;
  }

  /** Removes a watcher. If it was the last one, the group must not be used any more. */
  remove(watcher: P): void {
    assert(this.watchers[watcher.at] === watcher, () => `another watcher is at index ${watcher.at}, and would be removed`);
    if (watcher.unread) this.#read(watcher);
    if (this.watchers.length === 1) this.#forget();
    const last = this.watchers.pop()!;
    if (last === watcher) return;
    this.watchers[watcher.at] = last;
    last.at = watcher.at;
  }

  /** Whether there may be events for this watcher in the queue or in the history. */
  isBehind(watcher: P): boolean {
    return watcher.next <= this.#lastRevision || watcher.next < this.#from;
  }

  // ---- adding events

  /** Whether the group is in use, and was already when this revision was committed. */
  needs(revision: number): boolean {
    return this.watchers.length > 0 && revision >= this.#from;
  }

  /** Adds the events of a revision. @param batch may be shared, and is not modified */
  push(batch: EventBatch): void {
    this.#push(batch, batch.events.length, eventsBytes(batch.events));
  }

  /** Adds a revision whose events are created when a watcher takes them. */
  pushLong(long: LongEvents): void {
    const { events, revision } = long;
    this.#push({ kind: "events", events, revision, long }, 0, 0);
  }

  #push(batch: QueuedBatch, events: number, bytes: number): void {
    const { revision } = batch;
    assert(revision > this.#lastRevision && revision >= this.#from, () => `revision ${revision} is queued after ${this.#lastRevision}`);
    this.#queue ??= { batches: [], events: 0, bytes: 0 };
    this.#queue.batches.push(batch);
    this.#lastRevision = batch.revision;
    this.#count(events, bytes);
  }

  #count(events: number, bytes: number): void {
    const queue = this.#queue!;
    queue.events += events;
    this.#tally.queuedEvents += events;
    queue.bytes += bytes;
    const { limits, queuedEvents } = this.#tally;
    const full = queue.events > limits.queueEventsMax || queue.bytes > limits.queueBytesMax || queuedEvents > limits.queuedEventsMax;
    if (full) this.#dropOlderHalf();
  }

  /** Drops the older half of the batches. The last one is always kept. */
  #dropOlderHalf(): void {
    if (this.#queue !== null) this.#drop(this.#queue, this.#queue.batches.length >> 1);
  }

  /** Drops the events up to a revision. Watchers that have not taken them read the history. */
  dropUpTo(revision: number): void {
    const queue = this.#queue;
    if (queue !== null) this.#drop(queue, queue.batches.filter((batch) => batch.revision <= revision).length);
  }

  /** The last long revision in the queue for which events have been created; 0 if there is none. */
  get lastStarted(): number {
    return this.#queue?.batches.findLast(({ long }) => long !== undefined && long.events.length > 0)?.revision ?? 0;
  }

  /** Whether the events of this revision are still incomplete. */
  isReading(revision: number): boolean {
    return this.#queue?.batches.some((batch) => batch.revision === revision && !isWhole(batch)) === true;
  }

  /** @param count number of batches, from the oldest on */
  #drop(queue: Queue, count: number): void {
    const dropped = queue.batches.slice(0, count);
    if (dropped.length === 0) return;
    this.#skipGaps(queue);
    for (const batch of dropped) {
      batch.long?.drop();
      if (!isWhole(batch)) continue;
      queue.events -= batch.events.length;
      this.#tally.queuedEvents -= batch.events.length;
      queue.bytes -= eventsBytes(batch.events);
    }
    queue.batches = queue.batches.slice(dropped.length);
    this.#merged = null;
    this.#from = dropped.at(-1)!.revision + 1;
  }

  /**
   * Moves each watcher in the queue to the next revision that has events for it. Otherwise, if it has to read the history, a compaction
   * before that revision would be mistaken for a loss of events.
   */
  #skipGaps({ batches }: Queue): void {
    for (const watcher of this.watchers) {
      if (watcher.next >= this.#from && watcher.next <= this.#lastRevision)
        watcher.next = batches[firstAtOrAfter(batches, watcher.next)]!.revision;
    }
  }

  /**
   * Discards the queue. Watchers that had taken everything continue at `from`, and all others read the history.
   * @param known the group has seen all revisions up to this one
   */
  reset(known: number, from: number): void {
    assert(
      known < from && this.#lastRevision <= known,
      () => `the queue ends at ${this.#lastRevision}, ${known} is known, and ${from} follows`,
    );
    if (this.#queue !== null) this.#skipGaps(this.#queue);
    for (const watcher of this.watchers) if (!this.isBehind(watcher)) watcher.next = Math.max(watcher.next, known + 1);
    this.#forget();
    this.#from = from;
    this.#lastRevision = from - 1;
  }

  #forget(): void {
    for (const batch of this.#queue?.batches ?? []) batch.long?.drop();
    this.#tally.queuedEvents -= this.#queue?.events ?? 0;
    // A negative total would defeat the limit for all queues.
    assert(this.#tally.queuedEvents >= 0, () => `all queues together have ${this.#tally.queuedEvents} events`);
    this.#queue = null;
    this.#merged = null;
  }

  // ---- taking events

  /** Marks a watcher as unread if there are events for it. Called at each flush. */
  mark(watcher: P): boolean {
    if (!watcher.unread && this.isBehind(watcher)) {
      watcher.unread = true;
      this.#unreadBy++;
      this.#tally.unread++;
    }
    return watcher.unread;
  }

  /**
   * Returns the next batches for a watcher at or after `from`, merged into one; undefined if there are none. It is empty if more work is
   * needed for the next one.
   */
  take(watcher: P, bytesMax: number): (EventBatch & { readonly isUnfinished?: true }) | undefined {
    const queue = this.#queue;
    if (queue === null || watcher.next > this.#lastRevision) return undefined;
    const { batches } = queue;
    const at = firstAtOrAfter(batches, watcher.next);
    const isFirst = batches[at]!.revision >= watcher.next && (at === 0 || batches[at - 1]!.revision < watcher.next);
    assert(isFirst, () => `a watcher that needs revision ${watcher.next} continues with ${batches[at]!.revision}`);
    if (!isWhole(batches[at]!) && !this.#makeMore(queue, batches[at]!.long!)) {
      return { kind: "events", events: [], revision: watcher.next - 1, isUnfinished: true };
    }
    const batch = this.#merge(batches, at, bytesMax);
    assert(
      watcher.next >= this.#from,
      () => `a watcher that needs revision ${watcher.next} reads the queue, which begins at ${this.#from}`,
    );
    assert(batch.revision >= watcher.next, () => `a watcher that needs revision ${watcher.next} gets events up to ${batch.revision} again`);
    watcher.next = batch.revision + 1;
    return batch;
  }

  /** @returns whether the events of the revision are complete */
  #makeMore(queue: Queue, long: LongEvents): boolean {
    if (!long.step(this.#tally.limits.historyScanMax)) return false;
    queue.events += long.events.length;
    queue.bytes += long.bytes;
    this.#tally.queuedEvents += long.events.length;
    return true;
  }

  #merge(batches: readonly QueuedBatch[], from: number, bytesMax: number): EventBatch {
    const first = batches[from]!;
    const last = batches.at(-1)!;
    if (first === last) return first;
    const merged = this.#merged;
    if (merged !== null && merged.first === first && merged.last === last && merged.bytesMax === bytesMax) return merged.batch;
    let to = from;
    for (let bytes = 0; to < batches.length && (bytes < bytesMax || to === from) && isWhole(batches[to]!); to++)
      bytes += eventsBytes(batches[to]!.events);
    const taken = batches.slice(from, to);
    const batch: EventBatch =
      taken.length === 1 ? first : { kind: "events", events: taken.flatMap((one) => one.events), revision: taken.at(-1)!.revision };
    this.#merged = { first, last, bytesMax, batch };
    return batch;
  }

  /** Must be called after a watcher's position has changed. Once it has taken everything, it no longer needs the queue. */
  moved(watcher: P): void {
    if (!watcher.unread || this.isBehind(watcher)) return;
    this.#read(watcher);
  }

  #read(watcher: P): void {
    watcher.unread = false;
    this.#unreadBy--;
    this.#tally.unread--;
    assert(this.#unreadBy >= 0, () => "a watcher has read its events twice");
    this.forgetRead();
  }

  /** Discards the queue if all watchers were notified and have taken everything. */
  forgetRead(): void {
    if (this.#unreadBy > 0 || this.dirty || this.#queue === null) return;
    this.#forget();
    this.#from = this.#lastRevision + 1;
  }

  /** Checks the invariants of the group. O(n). @throws InvariantError */
  check(): void {
    const unread = this.watchers.filter((watcher) => watcher.unread).length;
    assert(unread === this.#unreadBy, () => `${unread} watchers are behind, but ${this.#unreadBy} are counted`);
    for (const [at, watcher] of this.watchers.entries())
      assert(watcher.at === at, () => `the watcher at index ${at} has recorded index ${watcher.at}`);
    const queue = this.#queue;
    if (queue === null) return;
    let [before, events, bytes] = [this.#from - 1, 0, 0];
    for (const batch of queue.batches) {
      const { revision, events: some } = batch;
      assert(revision > before, () => `revision ${revision} is queued after ${before}`);
      before = revision;
      if (!isWhole(batch)) continue;
      const strange = some.find(({ kv }) => !isInRange(kv.key, this));
      assert(strange === undefined, () => `an event of ${JSON.stringify(strange?.kv.key)} is queued for others`);
      events += some.length;
      bytes += eventsBytes(some);
    }
    assert(before === this.#lastRevision, () => `the queue ends at revision ${before}, but ${this.#lastRevision} was the last one`);
    assert(events === queue.events, () => `${events} events are queued, but ${queue.events} are counted`);
    assert(bytes === queue.bytes, () => `${bytes} bytes are queued, but ${queue.bytes} are counted`);
  }
}

/** Index of the first batch at or after a revision, which must exist. */
function firstAtOrAfter(batches: readonly EventBatch[], revision: number): number {
  let low = 0;
  let high = batches.length - 1;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (batches[middle]!.revision < revision) low = middle + 1;
    else high = middle;
  }
  return low;
}
