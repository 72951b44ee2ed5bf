/**
 * The history of the v2 tree, read from the revision log, for watches that start at an earlier index.
 *
 * A revision created by a v2 write is one event, its note. Any other revision is one event for each of its keys in the tree: `set` or
 * `delete`. Only the revisions of the latest 1,000 events are kept here, as numbers, to know the limit of etcd's v2 history without keeping
 * values in memory. They are counted from the log on first use, so the history survives a restart.
 */
import { assert } from "../../invariant.ts";
import type { KeyValue } from "../command.ts";
import type { RevisionOutline, RevisionRecord } from "../version-store-port.ts";
import { type V2Node, type V2Note, isRemoval } from "./v2-command.ts";
import { errV2EventIndexCleared } from "./v2-errors.ts";
import { type NodeSource, expiryOf } from "./v2-nodes.ts";
import { ROOT, afterFaulty, isBelow, isHiddenBelow, isMarker, pathOfKey } from "./v2-path.ts";
import type { Bytes } from "../../bytes/bytes.ts";

/** Number of events in the history, as in etcd. */
export const V2_HISTORY_EVENTS = 1000;

/** Maximum number of keys examined when counting events. Further keys are not counted, so the history may exceed 1,000 events. */
const COUNTED_KEYS_MAX = 20_000;
/** Number of revisions per step when counting in a store without outlines. */
const COUNT_BACK_STEP = 1000;

/** Bytes per read, and per slice of history. A slice takes about a millisecond. */
const READ_BYTES = 64 * 1024;
const SLICE_BYTES = 256 * 1024;
/** Cost of scanning a key, in bytes read. */
const EVENT_BYTES = 256;

/** An event and its position in the history. */
export interface V2Event {
  readonly note: V2Note;
  readonly index: number;
  readonly time: number;
}

/**
 * Past events, in slices that may be empty. The last slice is the return value. The store may change between slices.
 * @throws QuorateError eventIndexCleared, while iterating
 */
export type V2Past = Generator<readonly V2Event[], readonly V2Event[], void>;

interface HistoryQuery {
  readonly path: Bytes;
  readonly recursive: boolean;
  readonly since: number;
  /** Only the first event. */
  readonly once: boolean;
  /** See `V2WatchOptions`. */
  readonly resumeAt: Bytes | undefined;
}

/** Size of the paths and values in an event. */
export const bytesOfNote = ({ path, node, prev }: V2Note): number =>
  2 * path.length + (node.value?.length ?? 0) + (prev?.value?.length ?? 0);

const errCleared = (start: number, wanted: number, index: number): Error =>
  errV2EventIndexCleared(`the requested history has been cleared [${start}/${wanted}]` as Bytes, index);

function inTree(key: Bytes): boolean {
  return afterFaulty(key) === undefined;
}

function outlineOf(record: RevisionRecord): RevisionOutline {
  const hasNote = record.note !== null;
  if (record.parts !== undefined) return { length: record.parts.length, key: record.parts.key, hasNote };
  return { length: record.kvs.length, key: (at) => record.kvs[at]!.key, hasNote };
}

/** The number of events of a revision, capped at the history's capacity. @param cost accumulates the keys examined */
function countEvents({ length, key, hasNote }: RevisionOutline, cost = { keys: 0 }): number {
  let count = Number(hasNote);
  for (let at = 0; !hasNote && at < length && count < V2_HISTORY_EVENTS && cost.keys < COUNTED_KEYS_MAX; at++) {
    const name = key(at);
    cost.keys += Math.max(1, name.length / EVENT_BYTES);
    if (inTree(name)) count++;
  }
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

/** Yields the events of a revision in order. For a key without an event, yields the number of bytes read. */
export function* eventsOf(
  source: NodeSource,
  record: RevisionRecord,
  before = (kv: KeyValue) => source.store.before(kv),
): Generator<V2Event | number, void, void> {
  const { revision: index, time, parts } = record;
  if (record.note !== null) return yield { note: record.note, index, time };
  for (let at = 0; at < (parts ?? record.kvs).length; at++) {
    const kv = parts?.kv(at) ?? record.kvs[at]!;
    if (!inTree(kv.key)) yield kv.key.length + kv.value.length;
    else yield { note: eventOfKey(source, kv, parts === undefined ? before(kv) : parts.before(at, kv)), index, time };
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

  constructor(source: NodeSource) {
    this.#source = source;
  }

  /** Adds a new revision. Must be called for every revision, in order. */
  add(record: RevisionRecord): void {
    if (this.#ring === null) return;
    for (let left = countEvents(outlineOf(record)); left > 0; left--) this.#push(record.revision);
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
    const newestFirst: number[] = [];
    const cost = { keys: 0 };
    let from = store.revision + 1;
    for (const outline of this.#outlinesBack(Math.max(store.compactedRevision + 1, 2))) {
      from--;
      for (let left = countEvents(outline, cost); left > 0; left--) newestFirst.push(from);
      if (newestFirst.length >= V2_HISTORY_EVENTS || cost.keys >= COUNTED_KEYS_MAX) break;
    }
    this.#ring = new Float64Array(V2_HISTORY_EVENTS);
    this.#next = 0;
    this.#count = 0;
    for (const revision of newestFirst.slice(0, V2_HISTORY_EVENTS).toReversed()) this.#push(revision);
  }

  /** All revisions from the latest back to `floor`. */
  *#outlinesBack(floor: number): Generator<RevisionOutline, void, void> {
    const { store } = this.#source;
    if (store.outline !== undefined) for (let at = store.revision; at >= floor; at--) yield store.outline(at);
    else
      for (let to = store.revision + 1; to > floor; to -= COUNT_BACK_STEP)
        yield* Array.from(this.#records(Math.max(floor, to - COUNT_BACK_STEP), to), outlineOf).toReversed();
  }

  /** The changes of the revisions [from, to). */
  *#records(from: number, to: number): Generator<RevisionRecord> {
    for (let at = from; at < to;) {
      const records = this.#source.store.revisions(at, READ_BYTES, READ_BYTES / EVENT_BYTES);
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
    const oldest = this.#count < V2_HISTORY_EVENTS ? 1 : this.#ring![this.#next]!;
    return store.compactedRevision < 2 ? oldest : Math.max(oldest, store.compactedRevision + 1);
  }

  /**
   * Returns the events that concern a path, from `since` up to now, oldest first.
   * @throws QuorateError eventIndexCleared
   */
  read(wanted: HistoryQuery): V2Past {
    const { revision, compactedRevision } = this.#source.store;
    const start = wanted.resumeAt === undefined ? this.#start() : compactedRevision + 1;
    if (wanted.since < start) throw errCleared(start, wanted.since, revision);
    return this.#slices(wanted, revision);
  }

  *#slices({ path, recursive, since, once, resumeAt }: HistoryQuery, last: number): V2Past {
    const { store } = this.#source;
    let [found, left]: [V2Event[], number] = [[], SLICE_BYTES];
    let hasStarted = resumeAt === undefined;
    const isWanted = ({ note, index }: V2Event): boolean => {
      hasStarted ||= index > since || note.path === resumeAt;
      return (
        hasStarted && concerns(note, path, recursive) && (resumeAt === undefined || note.path === path || !isHiddenBelow(note.path, path))
      );
    };
    for (const record of this.#records(since, last + 1)) {
      for (const event of eventsOf(this.#source, record)) {
        const isEvent = typeof event !== "number";
        if (isEvent && isWanted(event) && found.push(event) === 1 && once) return found;
        if ((left -= EVENT_BYTES + (isEvent ? bytesOfNote(event.note) : event)) > 0) continue;
        yield found;
        // History is not pinned, because the client may stop reading.
        if (record.revision <= store.compactedRevision) throw errCleared(store.compactedRevision + 1, record.revision, store.revision);
        [found, left] = [[], SLICE_BYTES];
      }
    }
    return found;
  }
}
