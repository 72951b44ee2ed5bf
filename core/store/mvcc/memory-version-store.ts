/**
 * The version store in memory: a counted B+tree from keys to their newest versions, and the revision log. The versions themselves are bytes
 * outside the JavaScript heap (version-blocks.ts); tree and log only have their refs. A version becomes a KeyValue each time it is
 * read.
 *
 * The versions in memory are at any time those of a store that is compacted at `freedTo` (see compactor.ts), at or before
 * `compactedRevision`:
 *
 *     freedTo        compacted         revision     open
 *        |  to be freed  |   readable      |  pending |
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { errCompacted, errFutureRevision } from "../../errors.ts";
import { assert, must, verify } from "../../invariant.ts";
import {
  type Compare,
  type KeyList,
  type KeyRange,
  type KeyValue,
  type LeaseId,
  NO_LEASE,
  type RangeRequest,
  type RangeResult,
} from "../command.ts";
import { eagerReadBudget } from "../long-result.ts";
import type { StateVersions } from "../state-storage-port.ts";
import type { V2Note } from "../v2-tree/v2-command.ts";
import type {
  CommittedRecord,
  DeleteOptions,
  DeletedKeys,
  HeldRevision,
  Origin,
  Reclaimable,
  RecordParts,
  RevisionOutline,
  RevisionRecord,
  ScanOptions,
  VersionHead,
  WithoutValues,
} from "../version-store-port.ts";
import type { ReadBudget } from "./read-budget.ts";
import { changedRevisions } from "./changed-revisions.ts";
import type { CompactedDeletions } from "./compacted-deletions.ts";
import { type CompactedChanges, Compactor } from "./compactor.ts";
import { CountedTree, type LazyKeys } from "./counted-tree.ts";
import { type FrozenVersions, freezeParts, versionsFrom } from "./frozen-versions.ts";
import { lazyRange, refsFor } from "./lazy-range.ts";
import { KeyHistories } from "./key-histories.ts";
import { allPass, valueBytesIn } from "./in-place.ts";
import { type KeyBounds, boundsOf } from "./key-range.ts";
import { PastCounts, type PendingRefs } from "./past-counts.ts";
import { PendingPositions } from "./pending-positions.ts";
import { RefRuns } from "./ref-runs.ts";
import { readWaitQueueEnd, wantsWaitQueueEnd } from "./wait-queue-end.ts";
import { type RangeSource, executeRange, executeSingle, isFiltered, passesAt, remainingRange } from "./range-request.ts";
import { LoggedRevision, entryOf, noteOf, refsOf } from "./logged-revision.ts";
import { RevisionLog } from "./revision-log.ts";
import type { LoadedVersions, StoreParts } from "./store-parts.ts";
import { VERSION_OVERHEAD_BYTES, isLive, makeTombstone, makeVersion, versionBytes, versionHash } from "./version.ts";
import { HEAD_BYTES, NO_REF, type VersionRef } from "./version-block.ts";
import { VersionBlocks } from "./version-blocks.ts";

/** A revision with more keys can be read in parts. Below that, it takes a millisecond or two. */
const KEYS_AT_ONCE = 5_000;
/** So can a past revision that replaced or deleted more bytes, which a watcher may request as previous values. */
const REPLACED_AT_ONCE = 4 * 1024 * 1024;

/** Whether to omit a value. Given a request, the value is omitted unless the request would return it. */
type KeyOnly = WithoutValues | RangeRequest;
/** The port's scan options, plus the request whose filters apply. */
type OwnScanOptions = ScanOptions & { readonly request?: RangeRequest };

/** Adds a lazily read `kvs` property to a revision record. */
function withLazyKvs<R extends Omit<RevisionRecord, "kvs">>(record: R, read: () => readonly KeyValue[]): R & RevisionRecord {
  let kvs: readonly KeyValue[] | null = null;
  return Object.defineProperty(record, "kvs", { enumerable: true, get: () => (kvs ??= read()) }) as R & RevisionRecord;
}

/** Creates the parts of a store with these versions and an empty index. */
function partsWith(blocks: VersionBlocks, log: RevisionLog): StoreParts {
  const tree = new CountedTree<VersionRef>(
    (ref) => blocks.isLive(ref),
    (ref) => blocks.key(ref),
  );
  return { blocks, tree, histories: new KeyHistories(blocks), log };
}

export class MemoryVersionStore implements StateVersions {
  #parts: StoreParts;
  #counts: PastCounts;
  #compactor: Compactor;
  #revision = 1;
  #compacted = -1;
  #pins = 0;
  readonly #held = new Set<HeldRevision>();
  #bytes = 0;
  /** The part of `#bytes` that compaction has made unreachable. */
  #unreachable = 0;
  /** Sum of the hashes of all existing keys, modulo 2^32. */
  #hash = 0;
  #pendingRefs: VersionRef[] = [];
  /** The decoded versions of `#pendingRefs`. Has holes for range deletions, which are decoded on demand. */
  #pending: (KeyValue | undefined)[] = [];
  #pendingFreed = 0;
  /** Set once a key was written twice in the pending revision. Its `version` then does not show whether the key was created or deleted. */
  #rewritten: PendingPositions | null = null;
  /** Whether all pending writes are deletions of a single range, and therefore in byte order. */
  #pendingSorted = false;
  readonly #keysAtOnce: number;

  /** @param blocks storage for the versions @param keysAtOnce a revision with more keys can be read in parts */
  constructor(blocks = new VersionBlocks(), keysAtOnce = KEYS_AT_ONCE) {
    this.#keysAtOnce = keysAtOnce;
    this.#parts = partsWith(blocks, new RevisionLog(2));
    this.#counts = new PastCounts(this.#parts);
    this.#compactor = this.#compactorFrom(1);
  }

  /** @param freedTo history before this revision is already freed */
  #compactorFrom(freedTo: number, deletions?: CompactedDeletions): Compactor {
    return new Compactor(
      this.#parts,
      freedTo,
      {
        revision: () => this.#revision,
        pending: () => this.#pendingRefs,
        compactedRevision: () => this.#compacted,
        onFree: (ref) => this.#freed(ref),
      },
      deletions,
    );
  }

  get revision(): number {
    return this.#revision;
  }

  get compactedRevision(): number {
    return this.#compacted;
  }

  get openRevision(): number {
    return this.#revision + 1;
  }

  get keyCount(): number {
    return this.#parts.tree.counted;
  }

  get hasPending(): boolean {
    return this.#pendingRefs.length > 0;
  }

  /** Number of entries of the index and the log examined by scans and counts since the start, for tests of efficiency. */
  get visited(): number {
    return this.#parts.tree.visited + this.#counts.visited;
  }

  // ---- reads

  get(key: Bytes, revision?: number): KeyValue | undefined {
    return this.#newestOrAt(key, revision === undefined ? null : this.#past(revision));
  }

  head(key: Bytes): VersionHead | undefined {
    const { blocks, tree } = this.#parts;
    const ref = tree.find(key);
    return ref !== undefined && blocks.isLive(ref) ? blocks.head(ref) : undefined;
  }

  #newestOrAt(key: Bytes, past: number | null, keyOnly?: KeyOnly): KeyValue | undefined {
    const newest = this.#parts.tree.find(key); // not `get`, because a write of the same key often follows
    return newest === undefined ? undefined : this.#read(key, newest, past, keyOnly);
  }

  /** The version of a key at revision `past`, or the newest one if that is null. */
  #read(key: Bytes, newest: VersionRef, past: number | null, keyOnly: KeyOnly = false): KeyValue | undefined {
    const { blocks, histories } = this.#parts;
    const ref = past === null ? newest : histories.at(key, newest, past);
    if (ref === NO_REF) return undefined;
    const isLeftOut =
      typeof keyOnly !== "object"
        ? keyOnly
        : keyOnly.countOnly || (isFiltered(keyOnly) && !passesAt(blocks.createRevision(ref), blocks.modRevision(ref), keyOnly));
    const kv = blocks.read(ref, key, isLeftOut);
    return isLive(kv) ? kv : undefined;
  }

  /** The revision to read, or null if it equals the latest state. @throws QuorateError compacted, futureRevision */
  #past(revision: number): number | null {
    if (revision > this.#revision) throw errFutureRevision({ wanted: revision, revision: this.#revision });
    if (revision < this.#compacted) throw errCompacted({ wanted: revision, compactRevision: this.#compacted });
    return revision === this.#revision && this.#pendingRefs.length === 0 ? null : revision;
  }

  scan(range: KeyRange, options: ScanOptions = {}): Iterable<KeyValue> {
    const past = options.revision === undefined ? null : this.#past(options.revision);
    return this.#scan(boundsOf(range), past, options);
  }

  *#scan({ from, to }: KeyBounds, past: number | null, options: OwnScanOptions = {}, budget?: ReadBudget): Generator<KeyValue, void, void> {
    const { reverse = false, scanMax = Infinity, keysOnly, request } = options;
    if (to !== null && to <= from) return;
    const cursor = reverse ? this.#parts.tree.seekBefore(to) : this.#parts.tree.seek(from);
    let scanned = 0;
    for (let entry = cursor.step(past === null); entry !== undefined; entry = cursor.step(past === null)) {
      if (reverse ? cursor.key < from : to !== null && cursor.key >= to) return;
      if (past !== null && budget?.scan() === false) return;
      const kv = this.#read(cursor.key, entry, past, request ?? keysOnly);
      scanned++;
      if (kv !== undefined) yield kv;
      else if (scanned >= scanMax) yield makeTombstone(cursor.key, past ?? this.#revision);
    }
  }

  allPass(compare: Compare, test: (order: number) => boolean, keysMax: number): boolean | undefined {
    return allPass(compare, this.#parts, test, keysMax);
  }

  valueBytes(range: KeyRange, scanned?: ReadBudget): number {
    return valueBytesIn(range, this.#parts, scanned);
  }

  /** Like `scan` in ascending order, but returns an array of up to `max` keys. This is the most frequent case. */
  #collect({ from, to }: KeyBounds, past: number | null, max: number, budget: ReadBudget | undefined): KeyValue[] {
    const found: KeyValue[] = [];
    if (max <= 0 || (to !== null && to <= from)) return found;
    const cursor = this.#parts.tree.seek(from);
    for (let entry = cursor.step(past === null); entry !== undefined; entry = cursor.step(past === null)) {
      if (to !== null && cursor.key >= to) break;
      if (past !== null && budget?.scan() === false) break;
      const kv = this.#read(cursor.key, entry, past);
      if (kv === undefined) continue;
      if (budget?.take(kv.key.length + kv.value.length) === false || found.push(kv) === max) break;
    }
    return found;
  }

  keep(range: KeyRange, atOnce = eagerReadBudget()): KeyList {
    const { blocks, tree } = this.#parts;
    const runs = new RefRuns();
    tree.everyRun(boundsOf(range), (run) => (runs.add(run), true));
    const refs = runs.joined();
    if (!Array.isArray(refs)) return blocks.keep(refs);
    const size = (): number => refs.reduce((bytes, ref) => bytes + blocks.bytes(ref) - VERSION_OVERHEAD_BYTES, 0);
    const areFew = refs.length === 0 || (refs.length <= atOnce.scanLeft && atOnce.takeAll(refs.length, size()));
    return areFew ? refs.map((ref) => blocks.read(ref)) : blocks.keep(refs);
  }

  count(range: KeyRange, revision?: number): number {
    return must(this.#count(range, revision === undefined ? null : this.#past(revision)), () => "a count without a budget was given up");
  }

  /** @returns null if the budget does not suffice */
  #count(range: KeyRange, past: number | null, budget?: ReadBudget): number | null {
    const { from, to } = boundsOf(range);
    if (to !== null && to <= from) return 0;
    if (past === null) return this.#parts.tree.countBetween(from, to);
    return this.#counts.count(range, past, this.#revision, this.#pendingWrites, budget);
  }

  *#countInSteps(range: KeyRange, past: number | null): Generator<void, number, void> {
    if (past === null) return this.count(range);
    return yield* this.#counts.inSteps(range, past, this.#revision, this.#pendingWrites);
  }

  get #pendingWrites(): PendingRefs {
    return { refs: this.#pendingRefs, hasRewrites: this.#rewritten !== null };
  }

  range(request: RangeRequest, budget?: ReadBudget): RangeResult {
    const past = request.revision > 0 ? this.#past(request.revision) : null;
    if (request.end === EMPTY) return executeSingle(request, this.#newestOrAt(request.key, past, request), budget);
    const bounds = boundsOf(request);
    const source: RangeSource = {
      count: () => this.#count(request, past, budget),
      first: (max) => this.#collect(bounds, past, max, budget),
      scan: (reverse) => this.#scan(bounds, past, { reverse, request }, budget),
      found: past === null && wantsWaitQueueEnd(request) ? () => readWaitQueueEnd(this.#parts, request, budget) : undefined,
    };
    const result = executeRange(request, source, budget);
    const rest = past === null || budget?.isTooLong === true ? null : remainingRange(request, result.kvs.at(-1), result.more);
    if (rest !== null) this.#counts.remember(rest, past!, result.count - result.kvs.length);
    return result;
  }

  keepRange(request: RangeRequest, atOnce: ReadBudget): RangeResult {
    const past = request.revision > 0 ? this.#past(request.revision) : null;
    if (request.countOnly) return this.range(request);
    const { blocks, tree, histories } = this.#parts;
    return lazyRange(request, { blocks, tree, histories, past, count: () => this.#count(request, past)! }, atOnce);
  }

  chargeScan(request: RangeRequest, budget: ReadBudget): void {
    const past = request.revision > 0 ? this.#past(request.revision) : null;
    if (!request.countOnly) refsFor(request, { ...this.#parts, past }, budget);
    if (past !== null && (request.countOnly || request.limit > 0 || isFiltered(request))) this.#count(request, past, budget);
  }

  // ---- writes

  put(key: Bytes, value: Bytes, lease: LeaseId, contentType?: Bytes): KeyValue {
    const { blocks, tree } = this.#parts;
    const old = tree.find(key);
    const open = this.#revision + 1;
    if (old === undefined || !blocks.isLive(old)) {
      const kv = makeVersion(key, value, open, open, 1, lease, contentType);
      this.#write(old, kv);
      return kv;
    }
    const version = blocks.version(old) + (blocks.modRevision(old) === open ? 0 : 1);
    const kv = makeVersion(key, value, blocks.createRevision(old), open, version, lease, contentType);
    this.#write(old, kv);
    return kv;
  }

  delete(key: Bytes): VersionHead | undefined {
    const { blocks, tree } = this.#parts;
    const old = tree.find(key);
    if (old === undefined || !blocks.isLive(old)) return undefined;
    const head = blocks.head(old);
    this.#write(old, makeTombstone(key, this.#revision + 1));
    return head;
  }

  deleteRange(range: KeyRange, { includes, ofLease, wantsLeased = true }: DeleteOptions = {}): DeletedKeys {
    const { blocks, tree } = this.#parts;
    const { from, to } = boundsOf(range);
    const leased: { key: Bytes; lease: LeaseId }[] = [];
    let lease = NO_LEASE;
    const before = tree.counted;
    const pending = this.#pendingRefs;
    let end = pending.length;
    this.#pendingSorted = end === 0;
    pending.length += tree.countBetween(from, to); // preallocate: growing to a million takes longer than the deletion
    const deleteOne = (old: VersionRef, leaf: LazyKeys<VersionRef>, at: number): VersionRef => {
      if (ofLease === undefined ? includes?.(leaf.keys[at]!) === false : blocks.lease(old, ofLease) !== ofLease) return old;
      if (wantsLeased && blocks.hasLease(old)) leased.push({ key: leaf.keys[at]!, lease: (lease = blocks.lease(old, lease)) });
      return blocks.modRevision(old) > this.#revision ? this.#addTombstone(old) : (pending[end++] = this.#addTombstone(old));
    };
    const deleteRun = (refs: VersionRef[], leaf: LazyKeys<VersionRef>): boolean => {
      if (ofLease !== undefined || (includes !== undefined && !leaf.keys.every(includes)) || !this.#addTombstones(refs, !wantsLeased))
        return false;
      for (let at = 0; at < refs.length; at++) pending[end + at] = refs[at]!;
      end += refs.length;
      return true;
    };
    tree.uncount(from, to, deleteOne, deleteRun);
    pending.length = end;
    return { count: before - tree.counted, leased };
  }

  prepareDeletion(keys: number): Iterable<void> {
    return this.#parts.blocks.prefault(keys * HEAD_BYTES);
  }

  /** Bulk form of `#addTombstone`. See `VersionBlocks.addTombstones`. */
  #addTombstones(refs: VersionRef[], withLeased: boolean): boolean {
    const sums = this.#parts.blocks.addTombstones(refs, this.#revision + 1, withLeased);
    if (sums === null) return false;
    this.#hash = (this.#hash - sums.hash) | 0;
    this.#bytes += sums.ownBytes;
    this.#pendingFreed += sums.ownBytes + sums.bytes;
    return true;
  }

  /**
   * Like `#write` of a tombstone after a live version, but without updating the tree. The caller adds it to `#pendingRefs`, unless it
   * replaces one.
   */
  #addTombstone(old: VersionRef): VersionRef {
    const { blocks } = this.#parts;
    const open = this.#revision + 1;
    const again = blocks.modRevision(old) === open;
    const ref = again ? blocks.add(makeTombstone(blocks.key(old), open), blocks.previous(old)) : blocks.addTombstone(old, open);
    const bytes = blocks.bytes(old);
    const ownBytes = blocks.bytes(ref);
    this.#hash = (this.#hash - blocks.hash(old)) | 0;
    this.#bytes += ownBytes;
    this.#pendingFreed += ownBytes;
    if (again) {
      this.#bytes -= bytes;
      this.#replacePending(old, ref, undefined);
      return ref;
    }
    this.#pendingFreed += bytes;
    return ref;
  }

  /**
   * Adds `kv` after `old`, or replaces `old` if both belong to the pending revision. The key must be the one passed to the tree's last
   * `find`.
   */
  #write(old: VersionRef | undefined, kv: KeyValue): void {
    const { blocks, tree } = this.#parts;
    this.#pendingSorted = false;
    const again = old !== undefined && blocks.modRevision(old) === kv.modRevision;
    const previous = old === undefined ? NO_REF : again ? blocks.previous(old) : old;
    const ref = isLive(kv) || again ? blocks.add(kv, previous) : blocks.addTombstone(previous, kv.modRevision);
    tree.setFound(kv.key, ref);
    if (old !== undefined) {
      const [wasLive, bytes] = [blocks.isLive(old), blocks.bytes(old)];
      if (wasLive) this.#hash = (this.#hash - blocks.hash(old)) | 0;
      if (again) {
        this.#bytes -= bytes;
        if (!wasLive) this.#pendingFreed -= bytes;
      } else if (wasLive) this.#pendingFreed += bytes;
    }
    if (again) this.#replacePending(old, ref, kv);
    else this.#pending[this.#pendingRefs.push(ref) - 1] = kv;
    const bytes = versionBytes(kv);
    this.#bytes += bytes;
    if (isLive(kv)) this.#hash = (this.#hash + blocks.hash(ref)) | 0;
    else this.#pendingFreed += bytes;
  }

  #replacePending(old: VersionRef, ref: VersionRef, kv: KeyValue | undefined): void {
    this.#rewritten ??= new PendingPositions(this.#pendingRefs);
    this.#pending[this.#rewritten.replace(old, ref)] = kv;
    this.#parts.blocks.remove(old);
  }

  commit(note: V2Note | null, time: number, author = EMPTY): CommittedRecord | null {
    const [kvs, refs] = [this.#pending, this.#pendingRefs];
    if (refs.length === 0) return null;
    assert(kvs.length <= refs.length, () => `${kvs.length} writes of a revision have ${refs.length} refs`);
    const { blocks, log } = this.#parts;
    const revision = ++this.#revision;
    assert(log.end === revision, () => `revision ${revision} is committed, but the log continues with ${log.end}`);
    log.append(entryOf(refs, note, this.#rewritten !== null, blocks), time, this.#pendingFreed, author);
    this.#pending = [];
    this.#pendingRefs = [];
    this.#pendingFreed = 0;
    this.#rewritten = null;
    let [known, puts] = [0, 0];
    // A loop over the sparse array would visit every hole.
    for (const kv of kvs.length > this.#keysAtOnce ? Object.values(kvs) : kvs) {
      if (kv === undefined) continue;
      known++;
      if (isLive(kv)) puts++;
    }
    const deletes = refs.length - puts;
    if (known === refs.length) return { revision, kvs: kvs as KeyValue[], note, time, puts, deletes };
    const parts = this.#isShort(refs, revision) ? {} : { parts: this.#partsOf(refs, this.#pendingSorted) };
    return withLazyKvs({ revision, note, time, puts, deletes, ...parts }, () => refs.map((ref, at) => kvs[at] ?? blocks.read(ref)));
  }

  /** Whether all changes of a revision can be read at once. */
  #isShort(refs: readonly VersionRef[], revision: number): boolean {
    return refs.length === 1 || (refs.length <= this.#keysAtOnce && this.#parts.log.freedBetween(revision, revision) <= REPLACED_AT_ONCE);
  }

  /** See `RevisionRecord.parts`. @param refs the log's array, which is updated when versions move */
  #partsOf(refs: readonly VersionRef[], isSorted: boolean): RecordParts {
    const { blocks } = this.#parts; // stay readable if the whole state is replaced
    verify(() => {
      const wrong = isSorted ? refs.findIndex((ref, at) => at > 0 && blocks.key(refs[at - 1]!) >= blocks.key(ref)) : -1;
      // Watches use binary search, and would miss keys.
      assert(wrong < 0, () => `a revision counts as sorted, but key ${wrong} belongs before the previous one`);
    });
    return {
      length: refs.length,
      isSorted,
      key: (at) => blocks.key(refs[at]!),
      kv: (at) => blocks.read(refs[at]!),
      before: (at, { key }) => {
        const old = blocks.previous(refs[at]!);
        return old !== NO_REF && blocks.isLive(old) ? blocks.read(old, key) : undefined;
      },
    };
  }

  // ---- history

  origin(revision: number): Origin {
    const { log } = this.#parts;
    if (revision > this.#revision) throw errFutureRevision({ wanted: revision, revision: this.#revision });
    if (revision <= this.#compacted || revision < log.first) throw errCompacted({ wanted: revision, compactRevision: this.#compacted });
    return { time: log.time(revision), author: log.author(revision) };
  }

  get lacksCompactedDeletions(): boolean {
    return this.#compacted >= this.#parts.log.first && this.#compactedChanges() === undefined;
  }

  #compactedChanges(): CompactedChanges | undefined {
    return this.#compacted < this.#parts.log.first ? undefined : this.#compactor.changesOf(this.#compacted);
  }

  revisions(from: number, bytesMax: number, keysMax = Infinity): RevisionRecord[] {
    if (from < this.#compacted) throw errCompacted({ wanted: from, compactRevision: this.#compacted });
    const { log } = this.#parts;
    const records: RevisionRecord[] = [];
    let revision = Math.max(from, log.first);
    for (let bytes = 0, keys = 0; revision <= this.#revision && ((bytes < bytesMax && keys < keysMax) || keys === 0); revision++) {
      const record = this.#record(revision, this.#compacted);
      if (record.parts !== undefined) return [...records, record]; // its size is unknown without reading it
      if (record.kvs.length === 0) {
        assert(revision <= this.#compacted, () => `the log has lost the changes of revision ${revision}`);
        continue;
      }
      records.push(record);
      keys += record.kvs.length;
      for (const kv of record.kvs) bytes += kv.key.length + kv.value.length;
    }
    return records;
  }

  changedIn(range: KeyRange, since: number, budget: ReadBudget): number[] | undefined {
    return changedRevisions(range, since, this.#parts, budget);
  }

  changeOf(key: Bytes, revision: number): KeyValue {
    const { blocks, tree, histories } = this.#parts;
    const newest = must(tree.get(key), () => `revision ${revision} has not written ${JSON.stringify(key)}`);
    return blocks.read(histories.at(key, newest, revision), key);
  }

  outline(revision: number): RevisionOutline {
    const { blocks, log } = this.#parts;
    const entry = log.entry(revision);
    const refs = refsOf(entry);
    return { length: refs.length, key: (at) => blocks.key(refs[at]!), hasNote: entry instanceof LoggedRevision && entry.note !== null };
  }

  /** @param compacted the revision whose note and previous versions are gone */
  #record(revision: number, compacted: number): RevisionRecord {
    const { blocks, log } = this.#parts;
    const entry = log.entry(revision);
    const time = log.time(revision);
    const all = revision > compacted;
    const parts = all ? undefined : this.#compactedChanges();
    if (parts !== undefined) {
      const readAll = (): KeyValue[] => Array.from({ length: parts.length }, (_, at) => parts.kv(at));
      const head = { revision, note: null, time };
      return parts.length <= this.#keysAtOnce ? { ...head, kvs: readAll() } : withLazyKvs({ ...head, parts }, readAll);
    }
    const refs = refsOf(entry);
    const note = all ? noteOf(entry, blocks) : null;
    const read = (): KeyValue[] => {
      const kvs: KeyValue[] = [];
      for (const ref of refs) if (all || blocks.isLive(ref)) kvs.push(blocks.read(ref));
      return kvs;
    };
    if (!all || this.#isShort(refs, revision)) return { revision, kvs: read(), note, time };
    return withLazyKvs({ revision, note, time, parts: this.#partsOf(refs, false) }, read);
  }

  before(kv: KeyValue): KeyValue | undefined {
    // Only versions that were visible at the compacted revision still exist for readers, and not those that it has replaced.
    if (kv.modRevision <= this.#compacted) return undefined;
    const { blocks } = this.#parts;
    const ref = this.#refOf(kv);
    const old = ref === NO_REF ? NO_REF : blocks.previous(ref);
    return old !== NO_REF && blocks.isLive(old) ? blocks.read(old, kv.key) : undefined;
  }

  /** Finds a version that is not compacted. */
  #refOf(kv: KeyValue): VersionRef {
    const { tree, histories, log } = this.#parts;
    const entry = kv.modRevision > this.#revision ? NO_REF : log.entry(kv.modRevision);
    if (entry !== NO_REF && !(entry instanceof LoggedRevision)) return entry;
    const newest = tree.get(kv.key);
    return newest === undefined ? NO_REF : histories.at(kv.key, newest, kv.modRevision);
  }

  // ---- compaction

  compact(revision: number): void {
    if (revision <= this.#compacted) throw errCompacted({ wanted: revision, compactRevision: this.#compacted });
    if (revision > this.#revision) throw errFutureRevision({ wanted: revision, revision: this.#revision });
    const { log } = this.#parts;
    this.#unreachable += log.freedBetween(Math.max(this.#compacted + 1, log.first), revision);
    assert(this.#unreachable <= this.#bytes, () => `${this.#unreachable} of ${this.#bytes} bytes are unreachable`);
    this.#compacted = revision;
  }

  reclaimable(bytes: number, { after, upTo }: { readonly after: number; readonly upTo: number }): Reclaimable {
    const { log } = this.#parts;
    return log.freeing(bytes, Math.max(after + 1, this.#compacted + 1, log.first), upTo);
  }

  compactStep(budget: number): boolean {
    if (this.#pins > 0) return true;
    let to = this.#compacted;
    for (const { revision } of this.#held) to = Math.min(to, revision);
    const isDone = this.#compactor.step(budget, to);
    const { freedTo } = this.#compactor;
    for (const { revision } of this.#held)
      assert(Math.max(1, revision) >= freedTo, () => `revision ${revision} is being read, but all before ${freedTo} is freed`);
    return isDone;
  }

  #freed(ref: VersionRef): void {
    const bytes = this.#parts.blocks.bytes(ref);
    this.#bytes -= bytes;
    this.#unreachable -= bytes;
    verify(() => assert(this.#unreachable >= 0, () => `a version of ${bytes} bytes was freed, although a reader could still reach it`));
  }

  pin(): () => void {
    this.#pins++;
    let held = true;
    return () => {
      if (held) this.#pins--;
      held = false;
    };
  }

  hold(revision: number): HeldRevision {
    this.#past(revision);
    const isNewest = (): boolean => revision === this.#revision && this.#pendingRefs.length === 0;
    const held: HeldRevision = {
      revision,
      scan: (range, options) => {
        if (!this.#held.has(held)) this.#past(revision); // may be compacted
        return this.#scan(boundsOf(range), isNewest() ? null : revision, options);
      },
      get: (key, keyOnly) => {
        if (!this.#held.has(held)) this.#past(revision);
        return this.#newestOrAt(key, isNewest() ? null : revision, keyOnly);
      },
      count: (range) => this.#countInSteps(range, isNewest() ? null : revision),
      // After the release, the count may belong to a state that has been replaced.
      counted: (range, count) => void (this.#held.has(held) && this.#counts.remember(range, revision, count)),
      release: () => void this.#held.delete(held),
    };
    this.#held.add(held);
    return held;
  }

  /** See `StateVersions.freeze`. */
  freeze(): FrozenVersions {
    assert(this.#pendingRefs.length === 0, () => "cannot freeze the store while writes are pending");
    const frozen = freezeParts(this.#parts, { revision: this.#revision, compactedRevision: this.#compacted }, this.pin());
    const changes = this.#compactedChanges();
    return { ...frozen, deletions: () => changes?.deletions() };
  }

  /** See `StateVersions.adopt`. */
  adopt(loaded: LoadedVersions): void {
    const { log, revision } = loaded;
    assert(log.end === revision + 1, () => `a store at revision ${revision} is loaded with a history up to ${log.end - 1}`);
    this.#parts = partsWith(loaded.blocks, loaded.log);
    this.#parts.tree.load(loaded.newest);
    this.#counts = new PastCounts(this.#parts);
    this.#compactor = this.#compactorFrom(Math.max(1, loaded.compactedRevision), loaded.deletions);
    this.#revision = loaded.revision;
    this.#compacted = loaded.compactedRevision;
    this.#bytes = loaded.bytes;
    this.#unreachable = 0;
    this.#hash = loaded.hash;
    this.#pending = [];
    this.#pendingRefs = [];
    this.#pendingFreed = 0;
    this.#rewritten = null;
    this.#held.clear();
  }

  raiseRevision(revision: number): void {
    assert(this.#pendingRefs.length === 0, () => "cannot raise the revision while writes are pending");
    assert(revision >= this.#revision, () => `cannot lower the revision from ${this.#revision} to ${revision}`);
    if (this.#compacted < this.#revision) this.compact(this.#revision);
    this.#held.clear();
    const isFreed = this.#compactor.step(Infinity, this.#compacted);
    assert(isFreed, () => `the history before revision ${revision} is still there, and would never be freed`);
    this.#revision = this.#compacted = revision;
    this.#parts = { ...this.#parts, log: new RevisionLog(revision + 1) };
    this.#counts = new PastCounts(this.#parts);
    this.#compactor = this.#compactorFrom(revision);
  }

  // ---- status

  sizeBytes(): number {
    return this.#bytes;
  }

  sizeInUseBytes(): number {
    return this.#bytes - this.#unreachable;
  }

  hash(): number {
    return this.#hash >>> 0;
  }

  check(): void {
    const { freedTo } = this.#compactor;
    const { blocks, tree, log, histories } = this.#parts;
    tree.check();
    blocks.check();
    log.check();
    histories.check();
    this.#counts.check(this.#compacted);
    let bytes = 0;
    let hash = 0;
    for (const kv of versionsFrom(this.#parts, { key: EMPTY, after: -1 }, { revision: Infinity, compactedRevision: freedTo })) {
      bytes += versionBytes(kv);
      const newest = tree.get(kv.key);
      if (newest !== undefined && blocks.modRevision(newest) === kv.modRevision && isLive(kv)) hash = (hash + versionHash(kv)) | 0;
      if (kv.modRevision > Math.max(this.#compacted, log.first)) this.#checkLogged(kv);
    }
    assert(bytes === this.#bytes, () => `the versions have ${bytes} bytes, but the store has ${this.#bytes}`);
    assert(hash === this.#hash, () => `the hash of the keys is ${hash}, but the store has ${this.#hash}`);
    const isFreed = freedTo < this.#compacted || this.#unreachable === 0;
    assert(isFreed, () => `${this.#unreachable} bytes are counted as unreachable after everything was freed`);
    const end = this.#revision + 1;
    assert(log.end === end, () => `the log ends before revision ${log.end}, but the store is at revision ${this.#revision}`);
  }

  #checkLogged(kv: KeyValue): void {
    const { tree, histories, log } = this.#parts;
    const refs = kv.modRevision > this.#revision ? this.#pendingRefs : refsOf(log.entry(kv.modRevision));
    const isLogged = refs.includes(histories.at(kv.key, tree.get(kv.key)!, kv.modRevision));
    assert(isLogged, () => `version ${kv.modRevision} of ${JSON.stringify(kv.key)} is not in the log`);
  }
}
