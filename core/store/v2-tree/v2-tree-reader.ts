/**
 * Read access to the v2 tree: nodes, directory listings, and watches that receive the same events as in etcd.
 *
 * The state machine passes each revision to `committed` and calls `flushSlice` soon after a batch, which notifies the watches. Without
 * watches, a revision costs almost nothing. A watch on a path receives:
 * - events of the node itself;
 * - if it is recursive, events of all nodes below it, unless a name in between begins with an underscore;
 * - the removal of its node when a directory above it is removed.
 *
 * As in etcd, a watch that is not `once` receives the removal of its own node twice: etcd first notifies watches of all removed nodes, and
 * then those of the path.
 */
import { type Bytes, EMPTY, prefixEnd } from "../../bytes/bytes.ts";
import type { QuorateError } from "../../errors.ts";
import { assert } from "../../invariant.ts";
import type { KeyRange } from "../command.ts";
import { costOfBytes } from "../mvcc/read-budget.ts";
import type { RevisionRecord } from "../version-store-port.ts";
import { Backlog, type DispatchSteps, type DispatchOptions } from "../watch/backlog.ts";
import { RangeIndex } from "../watch/range-index.ts";
import { PinnedRevision } from "../watch/pinned-revision.ts";
import { WatchCount, weightOf } from "../watch/watch-count.ts";
import { WATCH_LIMITS } from "../watch/watch-group.ts";
import { type V2Node, isRemoval } from "./v2-command.ts";
import type { V2Context } from "./v2-context.ts";
import { type V2Event, V2History, bytesOfNote, eventsOf, keysOf } from "./v2-history.ts";
import { type LongListing, type V2Listing, listNodes } from "./v2-listing.ts";
import { findNode, whyNotFound } from "./v2-nodes.ts";
import { ROOT, afterFaulty, directoryKey, isBelow, isHiddenBelow, pathOfKey } from "./v2-path.ts";
import type { V2TreeView, V2Watch, V2WatchOptions } from "./v2-tree-view.ts";

/** Costs of creating an event and of sending it to a client, see `DispatchSteps`. */
const EVENT_COST = 16;
const DELIVERY_COST = 40;
const BYTES_PER_COST = 1_024;

interface Watch {
  readonly options: V2WatchOptions;
  /** Ignore events before this index. */
  readonly next: number;
  closed: boolean;
}

/** The watches of one path. */
interface Watched {
  readonly path: Bytes;
  readonly watches: Set<Watch>;
}

const rangeBelow = (path: Bytes): KeyRange => ({ key: directoryKey(path), end: prefixEnd(directoryKey(path)) });

/** Implements `V2TreeView`. */
export class V2Tree implements V2TreeView {
  readonly #context: V2Context;
  readonly #history: V2History;
  /** Indexed by the key range below their path. A key can have thousands of ancestors, too many to look up one by one. */
  readonly #watches = new RangeIndex<Watched>();
  #watchCount = 0;
  readonly #ofMember: WatchCount;
  #expired = 0;
  /** Committed revisions that watches were not notified of yet. Only filled while there are watches. */
  #pending: { readonly pinned: PinnedRevision; readonly release: () => void }[] = [];
  readonly #backlog: Backlog;
  /** The last revision that was passed to `committed`, or that existed before. */
  #known: number;

  /** @param slice see `Backlog` */
  constructor(context: V2Context, slice = WATCH_LIMITS.historyScanMax, ofMember = new WatchCount(WATCH_LIMITS.watchersMax)) {
    this.#ofMember = ofMember;
    this.#backlog = new Backlog(slice);
    this.#context = context;
    this.#known = context.store.revision;
    this.#history = new V2History(context);
  }

  // ---- nodes

  get index(): number {
    return this.#context.store.revision;
  }

  node(path: Bytes): V2Node | undefined {
    return findNode(this.#context, path);
  }

  whyMissing(path: Bytes): QuorateError {
    return whyNotFound(this.#context, path);
  }

  list(node: V2Node, recursive: boolean): V2Listing | LongListing {
    return listNodes(this.#context, node, recursive);
  }

  // ---- events

  get watcherCount(): number {
    return this.#watchCount;
  }

  get expireCount(): number {
    return this.#expired;
  }

  /** Records a new revision. Must be called for every revision, in order. Watches are notified by `flushSlice`. */
  committed(record: RevisionRecord): void {
    const { revision } = record;
    assert(revision === this.#known + 1, () => `v2 watches are notified of revision ${revision} after ${this.#known}`);
    this.#known = revision;
    if (record.note?.action === "expire") this.#expired++;
    this.#history.add(record);
    if (this.#watchCount === 0) return;
    const pinned = new PinnedRevision(this.#context.store, record);
    this.#pending.push({ pinned, release: pinned.pin() });
  }

  /** Notifies watches of committed revisions for a few milliseconds. @returns whether it finished. If not, call it again soon */
  flushSlice(): boolean {
    if (this.#pending.length === 0) return this.#backlog.work();
    const pending = this.#pending;
    this.#pending = [];
    for (const { pinned, release } of pending) {
      const isRare = pinned.record.parts !== undefined;
      const wait = (): DispatchOptions => ({ size: this.#sizeOf(pinned.record), bytes: pinned.bytes, isRare, release: pinned.pin() });
      this.#backlog.add(this.#notifyAll(pinned), wait);
      release();
    }
    return this.#backlog.work();
  }

  /** Must be called after the state was replaced by a snapshot, or its revision raised. Watches must have been notified before. */
  reset(): void {
    this.#history.forget();
    this.#known = this.index;
  }

  watch(options: V2WatchOptions): V2Watch {
    const { path, recursive, sinceIndex: since, once = false, resumeAt } = options;
    if (resumeAt === undefined) this.#ofMember.admit(weightOfPath(path));
    const now = this.index;
    const past = since > 0 && since <= now ? this.#history.read({ path, recursive, since, once, resumeAt }) : null;
    const watch: Watch = { options, next: Math.max(now + 1, since), closed: false };
    const range = rangeBelow(path);
    let watched = this.#watches.get(range);
    if (watched === undefined) this.#watches.set(range, (watched = { path, watches: new Set() }));
    watched.watches.add(watch);
    this.#watchCount++;
    this.#ofMember.opened(weightOfPath(path));
    return { past, close: () => this.#close(watch) };
  }

  #close(watch: Watch): void {
    if (watch.closed) return;
    watch.closed = true;
    this.#watchCount--;
    this.#ofMember.closed(weightOfPath(watch.options.path));
    const range = rangeBelow(watch.options.path);
    const watches = this.#watches.get(range)?.watches;
    watches?.delete(watch);
    if (watches?.size === 0) this.#watches.delete(range);
  }

  #deliver(watch: Watch, event: V2Event): void {
    if (watch.closed) return;
    if (watch.options.once === true) this.#close(watch);
    watch.options.onEvent(event.note, event.index, event.time);
  }

  /** Checks that each watch is found by its path and counted. O(n). @throws InvariantError */
  check(): void {
    let count = 0;
    this.#watches.check();
    for (const { path, watches } of this.#watches.items()) {
      assert(watches.size > 0, () => `there is a list of watches of ${path}, but no watch`);
      for (const { options, closed } of watches)
        assert(!closed && options.path === path, () => `a watch of ${options.path} is listed at ${path}`);
      count += watches.size;
    }
    assert(count === this.#watchCount, () => `there are ${count} v2 watches, but ${this.#watchCount} are counted`);
  }

  // ---- notifying watches

  /** Estimates the work for a revision by its first key. */
  #sizeOf(record: RevisionRecord): number {
    const [key] = keysOf(record);
    const path = record.note?.path ?? (afterFaulty(key!) === undefined ? pathOfKey(key!) : ROOT);
    let watches = 0;
    for (const watched of this.#atAndAbove(path)) watches += watched.watches.size;
    const { length } = record.parts ?? record.kvs;
    return EVENT_COST * length + DELIVERY_COST * watches * (record.note === null && record.parts === undefined ? length : 1);
  }

  *#notifyAll({ record, before }: PinnedRevision): DispatchSteps {
    for (const event of eventsOf(this.#context, record, before)) {
      if (this.#watchCount === 0) break;
      if (typeof event !== "number" && !event.note.silent) yield* this.#notify(event, record);
      yield EVENT_COST + (typeof event === "number" ? event : bytesOfNote(event.note)) / BYTES_PER_COST;
    }
  }

  /** The outermost first. */
  #atAndAbove(path: Bytes): Iterable<Watched> {
    return this.#watches.containing(directoryKey(path));
  }

  *#notify(event: V2Event, record: RevisionRecord): DispatchSteps {
    const { note } = event;
    if (isRemoval(note.action)) for (const watched of yield* this.#removed(event, record)) yield* this.#notifyAt(watched, event, true);
    for (const watched of this.#atAndAbove(note.path)) yield* this.#notifyAt(watched, event, false);
  }

  *#notifyAt({ path, watches }: Watched, event: V2Event, removed: boolean): DispatchSteps {
    const own = path === event.note.path;
    if (own || !isHiddenBelow(event.note.path, path)) {
      for (const watch of watches) {
        if (event.index < watch.next || !(watch.options.recursive || own || removed)) continue;
        this.#deliver(watch, event);
        yield DELIVERY_COST;
      }
    }
    yield 1 + costOfBytes(event.note.path.length);
  }

  /** The watches of the paths that are removed together with the event's node, including the node itself. */
  *#removed(event: V2Event, record: RevisionRecord): Generator<number, Set<Watched>, void> {
    const { path } = event.note;
    const removed = new Set<Watched>();
    if (record.note !== null) {
      for (const key of keysOf(record)) {
        const size = 1 + costOfBytes(key.length);
        yield size;
        const gone = pathOfKey(key);
        if (!isBelow(gone, path)) continue;
        // Directories in between without a marker are also removed.
        for (const watched of this.#atAndAbove(gone)) {
          if (watched.path.length > path.length) removed.add(watched);
          yield size;
        }
      }
    }
    const own = this.#watches.get(rangeBelow(path));
    return own === undefined ? removed : removed.add(own);
  }
}

const weightOfPath = (path: Bytes): number => weightOf({ key: path, end: EMPTY });
