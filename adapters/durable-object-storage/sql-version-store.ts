/**
 * The version store in the tables of a Durable Object. Only totals are kept in memory, so waking up takes the same time however large the
 * data is.
 *
 * The entries follow the model in version-store-port.ts: all retained versions, the existing keys without their values, and the changes of
 * each revision. Pending writes are entries of the open revision: only readers of the newest state see them. Reads of the newest state
 * select keys without their values, and load only the values that they return.
 *
 * As in the memory store, each revision records how many bytes its compaction frees, so no search is needed.
 */
import { type Bytes, EMPTY, ZERO } from "../../core/bytes/bytes.ts";
import { QuorateError, errCompacted, errFutureRevision } from "../../core/errors.ts";
import { assert, must } from "../../core/invariant.ts";
import {
  type KeyList,
  type KeyRange,
  type KeyValue,
  type LeaseId,
  NO_LEASE,
  type RangeRequest,
  type RangeResult,
} from "../../core/store/command.ts";
import { type KeyBounds, boundsOf } from "../../core/store/mvcc/key-range.ts";
import type { Deletion } from "../../core/store/mvcc/compacted-deletions.ts";
import type { FrozenVersions } from "../../core/store/mvcc/frozen-versions.ts";
import type { LoadedVersions } from "../../core/store/mvcc/store-parts.ts";
import { CountCache } from "../../core/store/mvcc/count-cache.ts";
import { type RangeSource, executeRange, executeSingle, remainingRange } from "../../core/store/mvcc/range-request.ts";
import { type ReadBudget, costOfBytes } from "../../core/store/mvcc/read-budget.ts";
import { noteOf, refsOf } from "../../core/store/mvcc/logged-revision.ts";
import { isLive, makeTombstone, makeVersion, versionBytes, versionHash } from "../../core/store/mvcc/version.ts";
import { inMemory } from "../../core/store/mvcc/version-in-block.ts";
import { NO_REF } from "../../core/store/mvcc/version-block.ts";
import type { StateVersions } from "../../core/store/state-storage-port.ts";
import type { V2Note } from "../../core/store/v2-tree/v2-command.ts";
import type {
  CommittedRecord,
  DeleteOptions,
  DeletedKeys,
  HeldRevision,
  Origin,
  Reclaimable,
  RevisionRecord,
  ScanOptions,
  VersionHead,
} from "../../core/store/version-store-port.ts";
import { REVISIONS, type Span, wholeSection } from "./entries.ts";
import { type StoredRevision, decodeFreed, decodeRevision, revisionEntry, revisionKey } from "./revision-records.ts";
import { ROW_BYTES_MAX } from "./sql-database.ts";
import type { Tables } from "./tables.ts";
import { VersionEntries } from "./version-entries.ts";

/** Keys that are counted in one step at an earlier revision, which takes a few milliseconds. */
const STEP_KEYS = 500;

const ALL_KEYS: KeyBounds = { from: EMPTY, to: null };

/** Totals that are updated incrementally and stored with each transaction. */
export interface VersionTotals {
  readonly revision: number;
  readonly compacted: number;
  /** See MemoryVersionStore. */
  readonly freedTo: number;
  readonly bytes: number;
  readonly unreachable: number;
  readonly hash: number;
  readonly keys: number;
  /** A compacted revision that was restored without its deletions. */
  readonly partial?: number | undefined;
}

export const NO_VERSIONS: VersionTotals = { revision: 1, compacted: -1, freedTo: 1, bytes: 0, unreachable: 0, hash: 0, keys: 0 };

/** Runs `work` in a transaction, and stores the totals with it. If that fails, reads them again and rethrows. */
export type OwnTransaction = <T>(work: () => T) => T;

/** The records from revision `first` up to and including `last`. */
const revisionsIn = (first: number, last: number): Span => ({ from: revisionKey(first), to: revisionKey(last + 1) });

const ifLive = (kv: KeyValue | undefined): KeyValue | undefined => (kv !== undefined && isLive(kv) ? kv : undefined);

export class SqlVersionStore implements StateVersions {
  readonly #tables: Tables;
  readonly #entries: VersionEntries;
  readonly #transact: OwnTransaction;
  #revision = 1;
  #compacted = -1;
  #partial: number | undefined;
  #freedTo = 1;
  #bytes = 0;
  #unreachable = 0;
  #hash = 0;
  #keys = 0;
  /** Number of keys of the revision after `#freedTo` that have been processed. Not stored, so a restart processes them again. */
  #freedPart = 0;
  #pins = 0;
  readonly #held = new Set<HeldRevision>();
  /** The versions of the open revision, in the order in which their keys were first written. */
  readonly #pending = new Map<Bytes, KeyValue>();
  #pendingFreed = 0;
  readonly #counts = new CountCache();

  constructor(tables: Tables, transact: OwnTransaction) {
    this.#tables = tables;
    this.#entries = new VersionEntries(tables);
    this.#transact = transact;
  }

  totals(): VersionTotals {
    const [revision, compacted, freedTo] = [this.#revision, this.#compacted, this.#freedTo];
    return {
      revision,
      compacted,
      freedTo,
      bytes: this.#bytes,
      unreachable: this.#unreachable,
      hash: this.#hash,
      keys: this.#keys,
      partial: this.#partial,
    };
  }

  /** Sets the totals to stored ones and discards pending changes. */
  setTotals(totals: VersionTotals): void {
    this.#revision = totals.revision;
    this.#compacted = totals.compacted;
    this.#partial = totals.partial;
    this.#freedTo = totals.freedTo;
    this.#bytes = totals.bytes;
    this.#unreachable = totals.unreachable;
    this.#hash = totals.hash;
    this.#keys = totals.keys;
    this.#freedPart = 0;
    this.#pending.clear();
    this.#pendingFreed = 0;
    this.#counts.clear();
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
    return this.#keys;
  }

  get hasPending(): boolean {
    return this.#pending.size > 0;
  }

  // ---- Reads

  get(key: Bytes, revision?: number): KeyValue | undefined {
    const past = revision === undefined ? null : this.#past(revision);
    if (past !== null) return ifLive(this.#entries.newestAt(key, past));
    const head = this.#entries.head(key);
    return head && this.#entries.withValue(head);
  }

  head(key: Bytes): VersionHead | undefined {
    return this.#entries.head(key);
  }

  /** As in MemoryVersionStore. @throws QuorateError */
  #past(revision: number): number | null {
    if (revision > this.#revision) throw errFutureRevision({ wanted: revision, revision: this.#revision });
    if (revision < this.#compacted) throw errCompacted({ wanted: revision, compactRevision: this.#compacted });
    return revision === this.#revision && this.#pending.size === 0 ? null : revision;
  }

  scan(range: KeyRange, options: ScanOptions = {}): Iterable<KeyValue> {
    const past = options.revision === undefined ? null : this.#past(options.revision);
    return past === null ? this.#scan(boundsOf(range), options) : this.#scanPast(boundsOf(range), past, options);
  }

  *#scan(bounds: KeyBounds, { reverse = false, keysOnly = false }: ScanOptions): Generator<KeyValue, void, void> {
    for (const head of this.#entries.heads(bounds, reverse)) yield keysOnly === false ? this.#entries.withValue(head) : head;
  }

  *#scanPast(bounds: KeyBounds, past: number, options: ScanOptions, budget?: ReadBudget): Generator<KeyValue, void, void> {
    const { reverse = false, scanMax = Infinity } = options;
    let scanned = 0;
    for (const key of this.#entries.keys(bounds, reverse)) {
      if (budget?.scan() === false) return;
      const kv = ifLive(this.#entries.newestAt(key, past));
      scanned++;
      if (kv !== undefined) yield kv;
      else if (scanned >= scanMax) yield makeTombstone(key, past);
    }
  }

  count(range: KeyRange, revision?: number): number {
    const count = this.#countWithin(range, revision === undefined ? null : this.#past(revision));
    return must(count, () => "a count without a budget was given up");
  }

  /** @returns null if the budget does not suffice */
  #countWithin(range: KeyRange, past: number | null, budget?: ReadBudget): number | null {
    const steps = this.#countInSteps(range, past);
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value;
      if (budget?.scan(STEP_KEYS) === false) return null;
    }
  }

  *#countInSteps(range: KeyRange, past: number | null): Generator<void, number, void> {
    const bounds = boundsOf(range);
    if (past === null) return bounds.to === null && bounds.from <= ZERO ? this.#keys : this.#entries.count(bounds);
    const known = this.#counts.find(range, past);
    if (known !== undefined) return known;
    let [count, scanned] = [0, 0];
    for (const key of this.#entries.keys(bounds)) {
      if (ifLive(this.#entries.newestAt(key, past)) !== undefined) count++;
      if (++scanned % STEP_KEYS === 0) yield;
    }
    this.#counts.add(range, past, count);
    return count;
  }

  range(request: RangeRequest, budget?: ReadBudget): RangeResult {
    const past = request.revision > 0 ? this.#past(request.revision) : null;
    const selectsHeads = past === null && request.sortTarget !== "value";
    const result = this.#select(request, past, selectsHeads, budget);
    return selectsHeads && !request.keysOnly ? { ...result, kvs: result.kvs.map((head) => this.#entries.withValue(head)) } : result;
  }

  /** Executes a request. @param keysOnly whether to return heads, see `VersionEntries` */
  #select(request: RangeRequest, past: number | null, keysOnly: boolean, budget: ReadBudget | undefined): RangeResult {
    const { key, end } = request;
    if (end === EMPTY) return executeSingle(request, keysOnly ? this.#entries.head(key) : this.get(key, past ?? undefined), budget);
    const bounds = boundsOf(request);
    const scan = (reverse: boolean): Iterable<KeyValue> =>
      past === null ? this.#scan(bounds, { reverse, keysOnly }) : this.#scanPast(bounds, past, { reverse }, budget);
    const source: RangeSource = {
      count: () => this.#countWithin(request, past, budget),
      first: (max) => {
        const kvs: KeyValue[] = [];
        for (const kv of scan(false)) if (budget?.take(kv.key.length + kv.value.length) === false || kvs.push(kv) >= max) break;
        return kvs;
      },
      scan,
    };
    const result = executeRange(request, source, budget);
    const rest = past === null || budget?.isTooLong === true ? null : remainingRange(request, result.kvs.at(-1), result.more);
    if (rest !== null) this.#counts.add(rest, past!, result.count - result.kvs.length);
    return result;
  }

  keep(range: KeyRange): KeyList {
    return [...this.scan(range)];
  }

  // ---- Writes

  put(key: Bytes, value: Bytes, lease: LeaseId, contentType?: Bytes): KeyValue {
    refuseTooLarge(key.length + value.length + (contentType?.length ?? 0));
    const open = this.#revision + 1;
    const old = this.#pending.get(key) ?? this.get(key);
    const again = old?.modRevision === open;
    const kv =
      old !== undefined && isLive(old)
        ? makeVersion(key, value, old.createRevision, open, again ? old.version : old.version + 1, lease, contentType)
        : makeVersion(key, value, open, open, 1, lease, contentType);
    this.#write(old, kv);
    return kv;
  }

  delete(key: Bytes): KeyValue | undefined {
    const old = this.get(key);
    if (old === undefined) return undefined;
    this.#write(old, makeTombstone(key, this.#revision + 1));
    return old;
  }

  deleteRange(range: KeyRange, { includes = () => true }: DeleteOptions = {}): DeletedKeys {
    let count = 0;
    const leased: Pick<KeyValue, "key" | "lease">[] = [];
    for (const { key, lease } of this.#entries.heads(boundsOf(range))) {
      if (!includes(key)) continue;
      this.delete(key);
      count++;
      if (lease !== NO_LEASE) leased.push({ key, lease });
    }
    return { count, leased };
  }

  /** Adds `kv` after `old`, or replaces it if both are from the open revision. The totals are calculated as in MemoryVersionStore. */
  #write(old: KeyValue | undefined, kv: KeyValue): void {
    const [was, is] = [old !== undefined && isLive(old), isLive(kv)];
    const again = old?.modRevision === kv.modRevision;
    this.#entries.writeNewest(kv);
    this.#pending.set(kv.key, kv);
    this.#keys += (is ? 1 : 0) - (was ? 1 : 0);
    if (old !== undefined && again) {
      this.#bytes -= versionBytes(old);
      if (!was) this.#pendingFreed -= versionBytes(old);
    } else if (old !== undefined && was) this.#pendingFreed += versionBytes(old);
    if (old !== undefined && was) this.#hash = (this.#hash - versionHash(old)) | 0;
    if (!is) this.#pendingFreed += versionBytes(kv);
    this.#bytes += versionBytes(kv);
    if (is) this.#hash = (this.#hash + versionHash(kv)) | 0;
  }

  commit(note: V2Note | null, time: number, author = EMPTY): CommittedRecord | null {
    const kvs = [...this.#pending.values()];
    if (kvs.length === 0) return null;
    const revision = ++this.#revision;
    this.#tables.set(...revisionEntry({ revision, time, keys: kvs.map(({ key }) => key), note, author, freed: this.#pendingFreed }));
    this.#pending.clear();
    this.#pendingFreed = 0;
    const puts = kvs.filter(isLive).length;
    return { revision, kvs, note, time, puts, deletes: kvs.length - puts };
  }

  // ---- History

  origin(revision: number): Origin {
    if (revision > this.#revision) throw errFutureRevision({ wanted: revision, revision: this.#revision });
    const stored = revision <= this.#compacted ? undefined : this.#stored(revision);
    if (stored === undefined) throw errCompacted({ wanted: revision, compactRevision: this.#compacted });
    return { time: stored.time, author: stored.author };
  }

  get lacksCompactedDeletions(): boolean {
    // Releases before 0.3 did not flag partial restores, but a revision without keys must have lost its deletions.
    return this.#partial === this.#compacted || this.#stored(this.#compacted)?.keys.length === 0;
  }

  revisions(from: number, bytesMax: number, keysMax = Infinity): RevisionRecord[] {
    if (from < this.#compacted) throw errCompacted({ wanted: from, compactRevision: this.#compacted });
    const records: RevisionRecord[] = [];
    let [bytes, keys] = [0, 0];
    for (const entry of this.#tables.scan(revisionsIn(from, this.#revision))) {
      if ((bytes >= bytesMax || keys >= keysMax) && keys > 0) break;
      const record = this.#record(decodeRevision(entry), this.#compacted);
      if (record.kvs.length === 0) continue;
      records.push(record);
      keys += record.kvs.length;
      for (const kv of record.kvs) bytes += kv.key.length + kv.value.length;
    }
    return records;
  }

  #stored(revision: number): StoredRevision | undefined {
    const key = revisionKey(revision);
    const value = this.#tables.get(key);
    return value === undefined ? undefined : decodeRevision([key, value]);
  }

  /** A record as readers see it when the store is compacted at `compacted`. */
  #record({ revision, time, keys, note }: StoredRevision, compacted: number): RevisionRecord {
    // Of the versions that the compacted revision has written, only tombstones are freed.
    const kvs = keys.map((key) => this.#entries.version(key, revision) ?? makeTombstone(key, revision));
    return { revision, kvs, note: revision > compacted ? note : null, time };
  }

  before(kv: KeyValue): KeyValue | undefined {
    if (kv.modRevision <= this.#compacted) return undefined;
    return ifLive(this.#entries.newestAt(kv.key, kv.modRevision - 1));
  }

  // ---- Compaction

  compact(revision: number): void {
    if (revision <= this.#compacted) throw errCompacted({ wanted: revision, compactRevision: this.#compacted });
    if (revision > this.#revision) throw errFutureRevision({ wanted: revision, revision: this.#revision });
    this.#unreachable += this.reclaimable(Infinity, { after: this.#compacted, upTo: revision }).bytes;
    this.#compacted = revision;
  }

  reclaimable(bytes: number, { after, upTo }: { readonly after: number; readonly upTo: number }): Reclaimable {
    let sum = 0;
    for (const entry of this.#tables.scan(revisionsIn(Math.max(after, this.#compacted) + 1, upTo))) {
      const { revision, freed } = decodeFreed(entry);
      sum += freed;
      if (sum >= bytes) return { revision, bytes: sum };
    }
    return { revision: upTo, bytes: sum };
  }

  compactStep(budget: number): boolean {
    let to = this.#compacted;
    for (const { revision } of this.#held) to = Math.min(to, revision);
    if (this.#pins > 0 || this.#freedTo >= to) return true;
    return this.#transact(() => this.#freeSome(budget, to));
  }

  #freeSome(budget: number, to: number): boolean {
    let left = budget;
    while (this.#freedTo < to) {
      const revision = this.#freedTo + 1;
      const keys = this.#stored(revision)?.keys ?? [];
      for (; this.#freedPart < keys.length; this.#freedPart++) {
        if (left <= 0) return false;
        left -= 1 + costOfBytes(this.#free(keys[this.#freedPart]!, revision));
      }
      this.#freedPart = 0;
      this.#freedTo = revision;
      // The record of the compaction revision itself stays readable.
      this.#tables.delete(revisionKey(revision - 1));
    }
    return true;
  }

  /**
   * Frees the versions of a key that the compaction made unreachable: all before this revision, and this one if it is a tombstone.
   * @returns their size
   */
  #free(key: Bytes, revision: number): number {
    let bytes = 0;
    for (const kv of this.#entries.versionsOf(key, 0, revision)) {
      if (kv.modRevision === revision && isLive(kv)) break;
      this.#entries.remove(kv);
      bytes += versionBytes(kv);
    }
    this.#bytes -= bytes;
    this.#unreachable -= bytes;
    return bytes;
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
    const isNewest = (): boolean => revision === this.#revision && this.#pending.size === 0;
    const held: HeldRevision = {
      revision,
      scan: (range, options = {}) => {
        if (!this.#held.has(held)) this.#past(revision); // may be compacted
        return isNewest() ? this.#scan(boundsOf(range), options) : this.#scanPast(boundsOf(range), revision, options);
      },
      count: (range) => this.#countInSteps(range, isNewest() ? null : revision),
      counted: (range, count) => void (this.#held.has(held) && this.#counts.add(range, revision, count)),
      release: () => void this.#held.delete(held),
    };
    this.#held.add(held);
    return held;
  }

  // ---- Snapshots

  freeze(): FrozenVersions {
    assert(this.#pending.size === 0, () => "cannot freeze the store with pending changes");
    const [revision, compactedRevision] = [this.#revision, this.#compacted];
    const lacksDeletions = this.lacksCompactedDeletions;
    const oldest = this.#tables.first(wholeSection(REVISIONS));
    return {
      revision,
      compactedRevision,
      versionsFrom: (key, after) => this.#retainedFrom(key, after, compactedRevision, revision),
      history: () => inMemory(this.#history(compactedRevision, revision)),
      record: (at) => {
        const stored = this.#stored(at)!;
        const { note, time, kvs: all } = this.#record(stored, compactedRevision);
        const kvs = at > compactedRevision ? all : all.filter(isLive);
        return { note, time, author: stored.author, length: kvs.length, key: (index) => kvs[index]!.key };
      },
      deletions: () => (lacksDeletions ? undefined : this.#deletionsOf(compactedRevision)),
      firstRecord: Math.max(compactedRevision, oldest === undefined ? revision + 1 : decodeFreed(oldest).revision),
      release: this.pin(),
    };
  }

  #deletionsOf(compacted: number): Deletion[] | undefined {
    const stored = this.#stored(compacted);
    return stored && this.#record(stored, compacted).kvs.flatMap((kv, at): Deletion[] => (isLive(kv) ? [] : [[at, kv.key]]));
  }

  /** As in MemoryVersionStore. */
  *#history(compacted: number, revision: number): Generator<KeyValue | undefined, void, void> {
    const visible = Array.from(this.#retainedFrom(EMPTY, -1, compacted, compacted), ({ key, modRevision }) => ({ key, modRevision }));
    for (const { key, modRevision } of visible.sort((a, b) => a.modRevision - b.modRevision)) yield this.#entries.version(key, modRevision);
    for (let at = compacted + 1; at <= revision; at++) {
      const stored = this.#stored(at);
      for (const kv of stored === undefined ? [] : this.#record(stored, compacted).kvs) {
        const replaced = kv.version === 1 ? this.#entries.newestAt(kv.key, at - 1) : undefined;
        if (replaced !== undefined && isLive(replaced)) yield makeTombstone(kv.key, at);
        yield kv;
      }
      yield undefined;
    }
  }

  /** As in MemoryVersionStore: the versions visible at `compacted`, and all later ones up to `revision`. */
  *#retainedFrom(key: Bytes, after: number, compacted: number, revision: number): Generator<KeyValue, void, void> {
    // Of the versions up to `compacted`, some of which may not be freed yet, only the last is visible.
    let base: KeyValue | undefined;
    for (const kv of this.#entries.versionsFrom(key, after + 1)) {
      if (base !== undefined && (kv.key !== base.key || kv.modRevision > compacted)) yield base;
      base = kv.modRevision <= compacted ? ifLive(kv) : undefined;
      if (kv.modRevision > compacted && kv.modRevision <= revision) yield kv;
    }
    if (base !== undefined) yield base;
  }

  adopt({ revision, compactedRevision, newest, blocks, log, bytes, hash, deletions }: LoadedVersions): void {
    this.#held.clear();
    this.#entries.clear();
    this.#tables.clear(wholeSection(REVISIONS));
    let live = 0;
    for (const last of newest) {
      const key = blocks.key(last);
      this.#entries.writeNewest(blocks.read(last, key));
      for (let ref = blocks.previous(last); ref !== NO_REF; ref = blocks.previous(ref)) this.#entries.write(blocks.read(ref, key));
      if (blocks.isLive(last)) live++;
    }
    for (let at = log.first; at < log.end; at++) {
      const entry = log.entry(at);
      const written = refsOf(entry).map((ref) => blocks.key(ref));
      const keys = at === compactedRevision && deletions !== undefined ? deletions.mergedWith(written) : written;
      const record = { revision: at, time: log.time(at), keys, note: noteOf(entry, blocks), author: log.author(at) };
      this.#tables.set(...revisionEntry({ ...record, freed: log.freedBetween(at, at) }));
    }
    const freedTo = Math.max(1, compactedRevision);
    const partial = log.first === compactedRevision && deletions === undefined ? compactedRevision : undefined;
    this.setTotals({ revision, compacted: compactedRevision, freedTo, bytes, unreachable: 0, hash, keys: live, partial });
  }

  raiseRevision(revision: number): void {
    assert(
      this.#pending.size === 0 && this.#pins + this.#held.size === 0,
      () => "cannot raise the revision with pending changes or pinned versions",
    );
    assert(revision >= this.#revision, () => `cannot lower the revision from ${this.#revision} to ${revision}`);
    if (this.#compacted < this.#revision) this.compact(this.#revision);
    this.#freeSome(Infinity, this.#compacted);
    this.#tables.clear(wholeSection(REVISIONS));
    this.#partial = undefined;
    this.#revision = this.#compacted = this.#freedTo = revision;
  }

  // ---- Size and checks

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
    let [bytes, hash, keys] = [0, 0, 0];
    let newest: KeyValue | undefined;
    const close = (): void => {
      if (newest === undefined) return;
      const { key } = newest;
      const listedAt = this.#entries.head(key)?.modRevision;
      const known = isLive(newest) ? newest.modRevision : undefined;
      assert(listedAt === known, () => `${JSON.stringify(key)} is listed with revision ${String(listedAt)}, but its newest is ${known}`);
      if (known === undefined) return;
      hash = (hash + versionHash(newest)) | 0;
      keys++;
    };
    for (const kv of this.#entries.versionsFrom(EMPTY, 0)) {
      bytes += versionBytes(kv);
      if (newest?.key !== kv.key) close();
      newest = kv;
    }
    close();
    const listed = this.#entries.count(ALL_KEYS);
    assert(bytes === this.#bytes, () => `the store has ${bytes} bytes, but a total of ${this.#bytes}`);
    assert(hash === this.#hash, () => `the hash of the live versions is ${hash}, but the store has ${this.#hash}`);
    assert(keys === this.#keys && listed === keys, () => `${keys} keys exist, ${listed} are listed and ${this.#keys} are counted`);
    const isFreed = this.#freedTo < this.#compacted || this.#unreachable === 0;
    assert(isFreed, () => `${this.#unreachable} bytes are counted as unreachable after compaction`);
  }
}

/** @throws QuorateError requestTooLarge, with the limit */
function refuseTooLarge(bytes: number): void {
  if (bytes <= ROW_BYTES_MAX) return;
  const message = `etcdserver: request is too large: key and value have ${bytes} bytes, but the limit for a row of a Durable Object is ${ROW_BYTES_MAX}`;
  throw new QuorateError("invalidArgument", "requestTooLarge", message, { bytes, bytesMax: ROW_BYTES_MAX });
}
