/**
 * The history of the v2 tree, read from the revision log, for watches that start at an earlier index.
 *
 * A revision created by a v2 write is one event, its note. Any other revision is one event for each of its keys in the tree: `set` or
 * `delete`. Only the revisions of the latest 1,000 events are kept here, as numbers, to know the limit of etcd's v2 history without keeping
 * values in memory. They are counted from the log on first use, so the history survives a restart.
 */
import { assert } from "../../invariant.ts";
import type { KeyValue } from "../command.ts";
import type { RevisionRecord } from "../version-store-port.ts";
import { type V2Node, type V2Note, isRemoval } from "./v2-command.ts";
import { errV2EventIndexCleared } from "./v2-errors.ts";
import { type NodeSource, expiryOf } from "./v2-nodes.ts";
import { ROOT, afterFaulty, isBelow, isMarker, pathOfKey } from "./v2-path.ts";
import type { Bytes } from "../../bytes/bytes.ts";

/** Number of events in the history, as in etcd. */
export const V2_HISTORY_EVENTS = 1000;

/** Maximum number of revisions examined when counting the events. Anything earlier counts as cleared. */
const COUNT_BACK_REVISIONS_MAX = 100_000;

/** Number of revisions per step when counting, and of bytes per step when reading. */
const COUNT_BACK_STEP = 1000;
const READ_BYTES = 1 << 20;

/** An event and its position in the history. */
export interface V2Event {
  readonly note: V2Note;
  readonly index: number;
  readonly time: number;
}

function inTree(key: Bytes): boolean {
  return afterFaulty(key) === undefined;
}

/** The number of events of a revision, as far as the history has room for them. */
function countEvents(record: RevisionRecord): number {
  if (record.note !== null) return 1;
  const { parts } = record;
  const length = parts?.length ?? record.kvs.length;
  let count = 0;
  for (let at = 0; at < length && count < V2_HISTORY_EVENTS; at++) if (inTree(parts?.key(at) ?? record.kvs[at]!.key)) count++;
  return count;
}

function nodeOf(source: NodeSource, kv: KeyValue, path: Bytes): V2Node {
  const { createRevision, modRevision } = kv;
  const expiresAt = expiryOf(source, kv, path);
  if (isMarker(kv.key)) return { path, value: null, createdIndex: createRevision, modifiedIndex: createRevision, expiresAt };
  return { path, value: kv.value, createdIndex: createRevision, modifiedIndex: modRevision, expiresAt };
}

/** The event for a key that was written or deleted through another API. */
function eventOfKey(source: NodeSource, kv: KeyValue, before: KeyValue | undefined): V2Note {
  const path = pathOfKey(kv.key);
  const prev = before === undefined ? null : nodeOf(source, before, path);
  if (kv.version > 0) return { action: "set", path, silent: false, node: nodeOf(source, kv, path), prev };
  const node = { path, value: null, createdIndex: prev?.createdIndex ?? 0, modifiedIndex: kv.modRevision, expiresAt: null };
  return { action: "delete", path, silent: false, node, prev };
}

/** The keys of a revision in the order in which they were written. Those of a long one are read one by one. */
export function* keysOf(record: RevisionRecord): Generator<Bytes, void, void> {
  const { parts } = record;
  if (parts === undefined) for (const { key } of record.kvs) yield key;
  else for (let at = 0; at < parts.length; at++) yield parts.key(at);
}

/** Yields the events of a revision, in order, and null for each key that is none. */
export function* eventsOf(
  source: NodeSource,
  record: RevisionRecord,
  before = (kv: KeyValue) => source.store.before(kv),
): Generator<V2Event | null, void, void> {
  const { revision: index, time, parts } = record;
  if (record.note !== null) return yield { note: record.note, index, time };
  for (let at = 0; at < (parts ?? record.kvs).length; at++) {
    const kv = parts?.kv(at) ?? record.kvs[at]!;
    yield inTree(kv.key) ? { note: eventOfKey(source, kv, parts === undefined ? before(kv) : parts.before(at, kv)), index, time } : null;
  }
}

/**
 * Whether a watch that starts at an earlier index should receive an event, by etcd's rule for its history, which does not consider hidden
 * names. One bug of etcd is not copied: it compares path prefixes without the slash, so that deleting the directory `/a` also notifies a
 * watch on `/ab`.
 */
export function concerns(note: V2Note, path: Bytes, recursive: boolean): boolean {
  if (note.silent) return false;
  if (note.path === path || (recursive && (path === ROOT || isBelow(note.path, path)))) return true;
  return isRemoval(note.action) && note.prev !== null && note.prev.value === null && isBelow(path, note.path);
}

/** The latest events of the v2 tree. */
export class V2History {
  readonly #source: NodeSource;
  /** Revisions of the latest events in ascending order, as a ring buffer; null until they are counted. */
  #ring: Float64Array | null = null;
  #next = 0;
  #count = 0;
  /** The ring contains all events from this revision on, up to its capacity. */
  #countedFrom = 0;

  constructor(source: NodeSource) {
    this.#source = source;
  }

  /** Adds a new revision. Must be called for every revision, in order. */
  add(record: RevisionRecord): void {
    if (this.#ring === null) return;
    for (let left = countEvents(record); left > 0; left--) this.#push(record.revision);
  }

  #push(revision: number): void {
    if (this.#ring === null) return;
    const last = this.#count === 0 ? 0 : this.#ring[(this.#next + V2_HISTORY_EVENTS - 1) % V2_HISTORY_EVENTS]!;
    assert(revision >= last, () => `an event of revision ${revision} follows one of ${last}`);
    this.#ring[this.#next] = revision;
    this.#next = (this.#next + 1) % V2_HISTORY_EVENTS;
    if (this.#count < V2_HISTORY_EVENTS) this.#count++;
  }

  /** Discards the count after the state was replaced, or its revision raised. */
  forget(): void {
    this.#ring = null;
  }

  #countBack(): void {
    const { store } = this.#source;
    const floor = Math.max(store.compactedRevision + 1, store.revision - COUNT_BACK_REVISIONS_MAX + 1, 2);
    const newest: number[] = [];
    let from = store.revision + 1;
    while (from > floor && newest.length < V2_HISTORY_EVENTS) {
      const to = from;
      from = Math.max(floor, from - COUNT_BACK_STEP);
      const counted: number[] = [];
      for (const record of this.#records(from, to)) {
        for (let left = countEvents(record); left > 0; left--) counted.push(record.revision);
      }
      newest.unshift(...counted);
    }
    this.#ring = new Float64Array(V2_HISTORY_EVENTS);
    this.#next = 0;
    this.#count = 0;
    for (const revision of newest.slice(-V2_HISTORY_EVENTS)) this.#push(revision);
    // There is nothing before the first revision, so a history that begins there is complete from index 1 on.
    this.#countedFrom = from <= 2 ? 1 : from;
  }

  /** The changes of the revisions [from, to). */
  *#records(from: number, to: number): Generator<RevisionRecord> {
    for (let at = from; at < to;) {
      const records = this.#source.store.revisions(at, READ_BYTES);
      if (records.length === 0) return;
      for (const record of records) {
        if (record.revision >= to) return;
        yield record;
        at = record.revision + 1;
      }
    }
  }

  /** The earliest index at which a watch can start. */
  #start(): number {
    const { store } = this.#source;
    if (this.#ring === null) this.#countBack();
    const oldest = this.#count < V2_HISTORY_EVENTS ? this.#countedFrom : (this.#ring?.[this.#next] ?? this.#countedFrom);
    return store.compactedRevision < 2 ? oldest : Math.max(oldest, store.compactedRevision + 1);
  }

  /**
   * Returns the events from `since` on that concern a path, oldest first. Revisions that take long to read stand for their events.
   * @param max maximum number of events
   * @throws QuorateError eventIndexCleared
   */
  read(options: { path: Bytes; recursive: boolean; since: number; max: number }): (V2Event | RevisionRecord)[] {
    const { path, recursive, since, max } = options;
    const { store } = this.#source;
    const start = this.#start();
    if (since < start) {
      throw errV2EventIndexCleared(`the requested history has been cleared [${start}/${since}]` as Bytes, store.revision);
    }
    const found: (V2Event | RevisionRecord)[] = [];
    let events = 0;
    for (const record of this.#records(since, store.revision + 1)) {
      if (record.note === null && record.parts !== undefined) {
        found.push(record);
        continue;
      }
      for (const event of eventsOf(this.#source, record)) {
        if (event === null || !concerns(event.note, path, recursive)) continue;
        found.push(event);
        if (++events === max) return found;
      }
    }
    return found;
  }
}
