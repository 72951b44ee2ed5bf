/**
 * A revision that is too expensive to dispatch without yielding: it has very many keys, such as the deletion of all keys, or matches
 * thousands of ranges. Its events are created in steps when a watcher takes them, and are delivered together.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { assert, verify } from "../../invariant.ts";
import type { KeyRange } from "../command.ts";
import { boundsOf, isInRange } from "../mvcc/key-range.ts";
import { KeySlices, costOfBytes } from "../mvcc/read-budget.ts";
import { sortKeysOf } from "../mvcc/sliced-sort.ts";
import { PREV_KV, type RecordEvents, eventBytes } from "./record-events.ts";
import type { WatchEvent } from "./watcher.ts";

/** The part of a revision that a group of watchers gets. */
export interface Watched extends KeyRange {
  /** See record-events.ts. */
  readonly flags: number;
}

/** The keys of a revision in byte order. */
export interface SortedKeys {
  readonly length: number;
  key(at: number): Bytes;
  /** The span of positions in write order that contains these keys. Absent if write order is byte order. */
  partOf?(first: number, end: number): [from: number, end: number];
}

/** For more keys, the span is not narrowed: such a group may as well scan the whole revision. */
const NARROW_KEYS_MAX = 16;

/** Number of keys that are read, or sorted, in one step. */
const STEP_KEYS = 4_096;

/** Extra cost of creating an event, including garbage collection, in keys scanned. */
const EVENT_COST = 7;

/** Sorts in steps, each of which yields its cost. */
export function* sortedKeysOf(record: RecordEvents): Generator<number, SortedKeys, void> {
  const sorting = sortKeysOf(record, new KeySlices(STEP_KEYS));
  let step = sorting.next();
  for (; step.done !== true; step = sorting.next()) yield STEP_KEYS;
  const { keys, order } = step.value;
  const sorted = { length: order.length, key: (at: number) => keys[order[at]!]! };
  if (order.every((position, at) => position === at)) return sorted;
  const partOf = (first: number, end: number): [number, number] => {
    if (end - first > NARROW_KEYS_MAX) return [0, order.length];
    const positions = order.slice(first, end);
    return [Math.min(...positions), Math.max(...positions) + 1];
  };
  return { ...sorted, partOf };
}

/** The events of a long revision for one group of watchers. */
export class LongEvents {
  readonly revision: number;
  /** The events created so far. */
  readonly events: WatchEvent[] = [];
  /** Total size of `events`. */
  bytes = 0;
  readonly #record: RecordEvents;
  readonly #watched: Watched;
  #next: number;
  readonly #end: number;
  #onEnd: (() => void) | null;

  /** @param onEnd called once, when the record is no longer read @param part the positions at which the keys of the range are */
  constructor(record: RecordEvents, watched: Watched, onEnd: () => void = () => {}, [from, end] = [0, record.length]) {
    this.revision = record.revision;
    this.#record = record;
    this.#watched = watched;
    this.#next = from;
    this.#end = end;
    this.#onEnd = onEnd;
  }

  /** Number of keys left to scan. */
  get length(): number {
    return this.#end - this.#next;
  }

  get isWhole(): boolean {
    return this.#next === this.#end;
  }

  /** Creates further events. @param scanMax maximum number of keys to scan @returns whether the events are complete */
  step(scanMax: number): boolean {
    const { flags } = this.#watched;
    for (let left = scanMax; this.#next < this.#end && left-- > 0; this.#next++) {
      const key = this.#record.key(this.#next);
      const event = isInRange(key, this.#watched) ? this.#record.event(this.#next, flags) : undefined;
      if (event === undefined) {
        left -= costOfBytes(key.length);
        continue;
      }
      this.events.push(event);
      const bytes = eventBytes(event);
      this.bytes += bytes;
      left -= EVENT_COST + costOfBytes(bytes);
    }
    if (this.isWhole) this.drop();
    return this.isWhole;
  }

  /** Must be called when the events are no longer needed. */
  drop(): void {
    this.#onEnd?.();
    this.#onEnd = null;
  }
}

/** Keeps a revision that was just committed readable until all groups have its events. */
export class LongRevision {
  readonly revision: number;
  readonly #record: RecordEvents;
  readonly #parts: SortedKeys;
  readonly #release: () => void;
  /** Caches the keys that searches have read. */
  readonly #keys: (Bytes | undefined)[];
  #readers = 0;
  /** Whether no further group will get its events. */
  #isDistributed = false;
  #hasPrevious = false;

  /** @param release lets compaction free the revision before it */
  constructor(record: RecordEvents, parts: SortedKeys, release: () => void) {
    this.revision = record.revision;
    this.#record = record;
    this.#parts = parts;
    this.#release = () => (this.forgetEvents(), release());
    // oxlint-disable-next-line unicorn/no-new-array -- filling it would take ten times as long
    this.#keys = new Array<Bytes | undefined>(parts.length);
  }

  /** Number of groups that do not have all its events yet. */
  get readers(): number {
    return this.#readers;
  }

  /** Whether no group needs it any more. */
  get isRead(): boolean {
    return this.#readers === 0;
  }

  /** The events for a group; undefined if its range has no key of this revision. */
  eventsFor(watched: Watched): LongEvents | undefined {
    const { from, to } = boundsOf(watched);
    const first = this.#positionOf(from);
    const end = to === null ? this.#parts.length : this.#positionOf(to, first);
    verify(() => {
      let keys = 0;
      for (let at = 0; at < this.#parts.length; at++) if (isInRange(this.#parts.key(at), watched)) keys++;
      assert(Math.max(0, end - first) === keys, () => `a watch gets ${end - first} of ${keys} keys of revision ${this.revision}`);
    });
    if (first >= end) return undefined;
    this.#readers++;
    return new LongEvents(this.#record, watched, this.#ended, this.#parts.partOf?.(first, end) ?? [first, end]);
  }

  /** See `RecordEvents.forget`. */
  forgetEvents(): void {
    this.#record.forget();
  }

  /** Reads the previous versions eagerly. A record without parts could not find them after a compaction. */
  readPrevious(): void {
    if (this.#record.isLong || this.#hasPrevious) return;
    this.#hasPrevious = true;
    for (let at = 0; at < this.#record.length; at++) this.#record.event(at, PREV_KV);
  }

  /**
   * Position of the first key >= `key`. Called for every watched range, most of which contain at most one key of the revision.
   * @param low a known lower bound of the result
   */
  #positionOf(key: Bytes, low = 0): number {
    let high = this.#parts.length;
    if (low === high || this.#keyAt(high - 1) < key) return high;
    if (this.#keyAt(low) >= key) return low;
    if (this.#keyAt(low + 1) >= key) return low + 1;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#keyAt(middle) < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #keyAt(at: number): Bytes {
    return (this.#keys[at] ??= this.#parts.key(at));
  }

  readonly #ended = (): void => {
    // An extra call would release the revision while other groups still need it.
    assert(this.#readers > 0, () => `revision ${this.revision} was read by more watchers than there are`);
    if (--this.#readers === 0 && this.#isDistributed) this.#release();
  };

  /** Must be called after the last call of `eventsFor`. */
  distributed(): void {
    this.#isDistributed = true;
    if (this.isRead) this.#release();
  }
}
