/**
 * The version store in SQLite tables. Only totals are kept in memory, so waking up takes the same time however large the data is.
 *
 * The rows follow the model in version-store-port.ts. `versions` has all retained versions, ordered by key and revision, so that reading the
 * newest version, the version at a revision or the history of a key takes one seek. `live` has the existing keys, for scans and counts.
 * `revisions` has the changes of each revision. Pending writes are rows of the open revision: only readers of the newest state see them.
 *
 * As in the memory store, each revision records how many bytes its compaction frees, so no search is needed. Unlike in the memory store,
 * counting the keys in a range reads a small row for each of them. The total number of keys is stored.
 */
import { type Bytes, EMPTY, ZERO, successor } from "../../core/bytes/bytes.ts";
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
import type { ReadBudget } from "../../core/store/mvcc/read-budget.ts";
import { noteOf, refsOf } from "../../core/store/mvcc/logged-revision.ts";
import { type ReadVersion, isLive, makeTombstone, makeVersion, versionBytes, versionHash } from "../../core/store/mvcc/version.ts";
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
import { type StoredRevision, blob, bytesOf, decodeRevisions, writeRevision } from "./revision-records.ts";
import { ROW_BYTES_MAX, type SqlDatabase, type SqlTransactions, type SqlValue } from "./sql-database.ts";

/** Keys per page of a scan. Values are read one by one, so that large values do not accumulate in memory. */
const PAGE_KEYS = 128;
/** Keys on the first page. Most scans end early. */
const FIRST_PAGE_KEYS = 8;
/** Versions on the first and on later pages of a historical scan, which may skip any number of keys that did not exist then. */
const FIRST_PAGE_VERSIONS = 64;
const PAGE_VERSIONS = 2_000;
/** Versions that are counted in one step, which takes about a millisecond. */
const STEP_VERSIONS = 5_000;
/** Revisions per page when reading history. */
const PAGE_REVISIONS = 64;

const COLUMNS = "key, mod, created, version, lease, type, value";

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

/** The state that the store is part of. */
export interface VersionStoreHost {
  /** Stores the totals at the end of the store's own transactions. */
  saveTotals(): void;
  /** Reads the totals again after such a transaction was rolled back. */
  loadTotals(): void;
}

type Row = Record<string, SqlValue>;

function versionOf({ key, mod, created, version, lease, type, value }: Row): KeyValue {
  if (version === 0) return makeTombstone(bytesOf(key), Number(mod));
  const contentType = type === null ? undefined : bytesOf(type);
  const owner = lease === null ? NO_LEASE : String(lease);
  return makeVersion(bytesOf(key), bytesOf(value), Number(created), Number(mod), Number(version), owner, contentType);
}

/** Writes one row of `versions`. @param key the same as in the version */
export function insertVersion(sql: SqlDatabase, kv: ReadVersion, key: ArrayBuffer): void {
  const { modRevision, createRevision, version, lease, contentType, value } = kv;
  sql.exec(
    `INSERT OR REPLACE INTO versions (${COLUMNS}) VALUES (?, ?, ?, ?, ?, ?, ?)`,
    key,
    modRevision,
    createRevision,
    version,
    lease === NO_LEASE ? null : lease,
    contentType === undefined ? null : blob(contentType),
    typeof value === "string" ? blob(value) : new Uint8Array(value).buffer, // a Buffer shares its memory with its slices
  );
}

export class SqlVersionStore implements StateVersions {
  readonly #db: SqlTransactions;
  readonly #sql: SqlDatabase;
  readonly #host: VersionStoreHost;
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
  #pending: KeyValue[] = [];
  #pendingFreed = 0;
  /** Caches the last key read, because a write of the same key often follows. Cleared with each change. */
  #found: { readonly key: Bytes; readonly kv: KeyValue | undefined } | null = null;
  readonly #counts = new CountCache();

  constructor(db: SqlTransactions, host: VersionStoreHost) {
    this.#db = db;
    this.#sql = db.sql;
    this.#host = host;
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
    this.#pending = [];
    this.#pendingFreed = 0;
    this.#found = null;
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
    return this.#pending.length > 0;
  }

  // ---- Reads

  get(key: Bytes, revision?: number): KeyValue | undefined {
    const kv = this.#newestAt(key, revision === undefined ? null : this.#past(revision));
    return kv !== undefined && isLive(kv) ? kv : undefined;
  }

  /** Reads the value too, because a write of the same key often follows, and needs it. */
  head(key: Bytes): VersionHead | undefined {
    return this.get(key);
  }

  /** Newest version, including tombstones, at or before a revision. null: no limit */
  #newestAt(key: Bytes, past: number | null): KeyValue | undefined {
    if (past === null && this.#found?.key === key) return this.#found.kv;
    const [row] = this.#sql
      .exec(`SELECT ${COLUMNS} FROM versions WHERE key = ? AND mod <= ? ORDER BY mod DESC LIMIT 1`, blob(key), past ?? this.#revision + 1)
      .toArray();
    const kv = row === undefined ? undefined : versionOf(row);
    if (past === null) this.#found = { key, kv };
    return kv;
  }

  #version(key: ArrayBuffer, revision: number): KeyValue | undefined {
    const [row] = this.#sql.exec(`SELECT ${COLUMNS} FROM versions WHERE key = ? AND mod = ?`, key, revision).toArray();
    return row === undefined ? undefined : versionOf(row);
  }

  /** As in MemoryVersionStore. @throws QuorateError */
  #past(revision: number): number | null {
    if (revision > this.#revision) throw errFutureRevision({ wanted: revision, revision: this.#revision });
    if (revision < this.#compacted) throw errCompacted({ wanted: revision, compactRevision: this.#compacted });
    return revision === this.#revision && this.#pending.length === 0 ? null : revision;
  }

  scan(range: KeyRange, options: ScanOptions = {}): Iterable<KeyValue> {
    const past = options.revision === undefined ? null : this.#past(options.revision);
    return past === null ? this.#scan(boundsOf(range), options.reverse) : this.#scanPast(boundsOf(range), past, options);
  }

  *#scan(bounds: KeyBounds, reverse = false): Generator<KeyValue, void, void> {
    let { from, to } = bounds;
    for (let limit = FIRST_PAGE_KEYS; to === null || from < to; limit = PAGE_KEYS) {
      const rows = this.#liveRows({ from, to }, reverse, limit);
      for (const { key, mod } of rows) yield this.#version(key as ArrayBuffer, Number(mod))!;
      if (rows.length < limit) return;
      const last = bytesOf(rows.at(-1)!["key"]);
      if (reverse) to = last;
      else from = successor(last);
    }
  }

  /** Existing keys with their revisions. */
  #liveRows({ from, to }: KeyBounds, reverse: boolean, limit: number): Row[] {
    const query = `SELECT key, mod FROM live WHERE key >= ?${to === null ? "" : " AND key < ?"} ORDER BY key ${orderOf(reverse)} LIMIT ?`;
    return this.#sql.exec(query, blob(from), ...(to === null ? [] : [blob(to)]), limit).toArray();
  }

  /** Scans a limited number of versions at a time, so that the reader can yield while skipping keys that did not exist. */
  *#scanPast(bounds: KeyBounds, past: number, options: ScanOptions, budget?: ReadBudget): Generator<KeyValue, void, void> {
    const { reverse = false, scanMax = Infinity } = options;
    let { from, to } = bounds;
    let scanned = 0;
    for (let limit = FIRST_PAGE_VERSIONS; to === null || from < to; limit = PAGE_VERSIONS) {
      let [left, last] = [limit, EMPTY];
      for (const { key, mod, version, versions } of this.#rowsPast({ from, to }, past, reverse, limit)) {
        if (budget?.scan() === false) return;
        last = bytesOf(key);
        left -= Number(versions);
        let kv: KeyValue | undefined;
        if (left === 0) kv = this.#newestAt(last, past); // the page may end among the versions of this key
        else if (mod !== null && version !== 0) kv = this.#version(key as ArrayBuffer, Number(mod));
        scanned++;
        if (kv !== undefined && isLive(kv)) yield kv;
        else if (scanned >= scanMax) yield makeTombstone(last, past);
      }
      if (left > 0) return;
      if (reverse) to = last;
      else from = successor(last);
    }
  }

  /** The keys of the first versions in a range, with the revision and the version that each had at `past`. */
  #rowsPast({ from, to }: KeyBounds, past: number, reverse: boolean, limit: number): Row[] {
    const order = orderOf(reverse);
    const range = `key >= ?${to === null ? "" : " AND key < ?"}`;
    const query = `SELECT key, max(CASE WHEN mod <= ? THEN mod END) AS mod, version, count(*) AS versions
      FROM (SELECT key, mod, version FROM versions WHERE ${range} ORDER BY key ${order}, mod ${order} LIMIT ?) GROUP BY key ORDER BY key ${order}`;
    return this.#sql.exec(query, past, blob(from), ...(to === null ? [] : [blob(to)]), limit).toArray();
  }

  /** The key of the nth version in a range, where n is `versions`; null if there are fewer. */
  #keyAfter({ from, to }: KeyBounds, versions: number): Bytes | null {
    const query = `SELECT key FROM versions WHERE key >= ?${to === null ? "" : " AND key < ?"} ORDER BY key, mod LIMIT 1 OFFSET ?`;
    const [row] = this.#sql.exec(query, blob(from), ...(to === null ? [] : [blob(to)]), versions - 1).toArray();
    return row === undefined ? null : bytesOf(row["key"]);
  }

  /** Like `#first` at an earlier revision, as far as the budget suffices. */
  #firstPast({ from, to }: KeyBounds, past: number, max: number, budget: ReadBudget | undefined): KeyValue[] {
    if (budget === undefined) return this.#first({ from, to }, past, max);
    const found: KeyValue[] = [];
    for (let [next, scanned] = [from, FIRST_PAGE_VERSIONS]; to === null || next < to; scanned = PAGE_VERSIONS) {
      const last = this.#keyAfter({ from: next, to }, scanned);
      found.push(...this.#first({ from: next, to: last === null ? to : successor(last) }, past, max - found.length));
      if (last === null || found.length >= max || !budget.scan(scanned)) break;
      next = successor(last);
    }
    return found;
  }

  /** The first existing keys in a range with their values, in one query. */
  #first({ from, to }: KeyBounds, past: number | null, max: number): KeyValue[] {
    if (max <= 0 || (to !== null && to <= from)) return [];
    const limit = Number.isFinite(max) ? max : -1;
    const bindings: SqlValue[] = [blob(from), ...(to === null ? [] : [blob(to)]), ...(past === null ? [] : [past]), limit];
    const query =
      past === null
        ? `SELECT v.key AS key, v.mod AS mod, created, version, lease, type, value FROM live l
             CROSS JOIN versions v ON v.key = l.key AND v.mod = l.mod
             WHERE l.key >= ?${to === null ? "" : " AND l.key < ?"} ORDER BY l.key LIMIT ?`
        : `SELECT key, max(mod) AS mod, created, version, lease, type, value FROM versions
             WHERE key >= ?${to === null ? "" : " AND key < ?"} AND mod <= ? GROUP BY key HAVING version > 0 ORDER BY key LIMIT ?`;
    return this.#sql
      .exec(query, ...bindings)
      .toArray()
      .map(versionOf);
  }

  #keysIn(range: KeyRange): Bytes[] {
    const { from, to } = boundsOf(range);
    if (to !== null && to <= from) return [];
    const query = `SELECT key FROM live WHERE key >= ?${to === null ? "" : " AND key < ?"} ORDER BY key`;
    const rows = this.#sql.exec(query, blob(from), ...(to === null ? [] : [blob(to)])).toArray();
    return rows.map(({ key }) => bytesOf(key));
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
      if (budget?.scan(STEP_VERSIONS) === false) return null;
    }
  }

  *#countInSteps(range: KeyRange, past: number | null): Generator<void, number, void> {
    const { from, to } = boundsOf(range);
    if (past === null) return this.#count({ from, to }, null);
    const known = this.#counts.find(range, past);
    if (known !== undefined) return known;
    let count = 0;
    for (let next = from; ;) {
      const last = this.#keyAfter({ from: next, to }, STEP_VERSIONS);
      count += this.#count({ from: next, to: last === null ? to : successor(last) }, past);
      if (last === null) break;
      next = successor(last);
      yield;
    }
    this.#counts.add(range, past, count);
    return count;
  }

  #count({ from, to }: KeyBounds, past: number | null): number {
    if (to !== null && to <= from) return 0;
    if (past === null && to === null && from <= ZERO) return this.#keys;
    const bindings: SqlValue[] = [blob(from), ...(to === null ? [] : [blob(to)]), ...(past === null ? [] : [past])];
    const range = `key >= ?${to === null ? "" : " AND key < ?"}`;
    const query =
      past === null
        ? `SELECT count(*) AS keys FROM live WHERE ${range}`
        : `SELECT count(*) AS keys FROM
             (SELECT max(mod), version FROM versions WHERE ${range} AND mod <= ? GROUP BY key HAVING version > 0)`;
    return Number(this.#sql.exec(query, ...bindings).toArray()[0]!["keys"]);
  }

  range(request: RangeRequest, budget?: ReadBudget): RangeResult {
    const past = request.revision > 0 ? this.#past(request.revision) : null;
    if (request.end === EMPTY) {
      const kv = this.#newestAt(request.key, past);
      return executeSingle(request, kv !== undefined && isLive(kv) ? kv : undefined, budget);
    }
    const bounds = boundsOf(request);
    const isGranted = (kv: KeyValue): boolean => budget?.take(kv.key.length + kv.value.length) !== false;
    const source: RangeSource = {
      count: () => this.#countWithin(request, past, budget),
      first: (max) => (past === null ? this.#first(bounds, null, max) : this.#firstPast(bounds, past, max, budget)).filter(isGranted),
      scan: (reverse) => (past === null ? this.#scan(bounds, reverse) : this.#scanPast(bounds, past, { reverse }, budget)),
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
    const old = this.#newestAt(key, null);
    const again = old?.modRevision === open;
    const kv =
      old !== undefined && isLive(old)
        ? makeVersion(key, value, old.createRevision, open, again ? old.version : old.version + 1, lease, contentType)
        : makeVersion(key, value, open, open, 1, lease, contentType);
    this.#write(old, kv);
    return kv;
  }

  delete(key: Bytes): KeyValue | undefined {
    const old = this.#newestAt(key, null);
    if (old === undefined || !isLive(old)) return undefined;
    this.#write(old, makeTombstone(key, this.#revision + 1));
    return old;
  }

  deleteRange(range: KeyRange, { includes = () => true }: DeleteOptions = {}): DeletedKeys {
    const deleted = this.#keysIn(range).filter(includes).map((key) => this.delete(key)!); // prettier-ignore
    return { count: deleted.length, leased: deleted.filter(({ lease }) => lease !== NO_LEASE) };
  }

  /** Adds `kv` after `old`, or replaces it if both are from the open revision. The totals are calculated as in MemoryVersionStore. */
  #write(old: KeyValue | undefined, kv: KeyValue): void {
    const [was, is] = [old !== undefined && isLive(old), isLive(kv)];
    const again = old?.modRevision === kv.modRevision;
    const key = blob(kv.key);
    this.#found = null;
    if (is) {
      const query = was ? "UPDATE live SET mod = ?2 WHERE key = ?1" : "INSERT INTO live (key, mod) VALUES (?1, ?2)";
      if (!was || !again) this.#sql.exec(query, key, kv.modRevision);
    } else if (was) this.#sql.exec("DELETE FROM live WHERE key = ?", key);
    insertVersion(this.#sql, kv, key);
    this.#keys += (is ? 1 : 0) - (was ? 1 : 0);
    if (old !== undefined && again) {
      this.#pending[this.#pending.findIndex((one) => one.key === kv.key)] = kv;
      this.#bytes -= versionBytes(old);
      if (!was) this.#pendingFreed -= versionBytes(old);
    } else {
      this.#pending.push(kv);
      if (old !== undefined && was) this.#pendingFreed += versionBytes(old);
    }
    if (old !== undefined && was) this.#hash = (this.#hash - versionHash(old)) | 0;
    if (!is) this.#pendingFreed += versionBytes(kv);
    this.#bytes += versionBytes(kv);
    if (is) this.#hash = (this.#hash + versionHash(kv)) | 0;
  }

  commit(note: V2Note | null, time: number, author = EMPTY): CommittedRecord | null {
    const kvs = this.#pending;
    if (kvs.length === 0) return null;
    const revision = ++this.#revision;
    writeRevision(this.#sql, { revision, time, keys: kvs.map(({ key }) => key), note, author }, this.#pendingFreed);
    this.#pending = [];
    this.#pendingFreed = 0;
    const puts = kvs.filter(isLive).length;
    return { revision, kvs, note, time, puts, deletes: kvs.length - puts };
  }

  // ---- History

  origin(revision: number): Origin {
    if (revision > this.#revision) throw errFutureRevision({ wanted: revision, revision: this.#revision });
    const [stored] = revision <= this.#compacted ? [] : this.#stored(revision, revision);
    if (stored === undefined) throw errCompacted({ wanted: revision, compactRevision: this.#compacted });
    return { time: stored.time, author: stored.author };
  }

  get lacksCompactedDeletions(): boolean {
    // Earlier releases did not flag partial restores, but a revision without keys must have lost its deletions.
    return this.#partial === this.#compacted || this.#stored(this.#compacted, this.#compacted)[0]?.keys.length === 0;
  }

  revisions(from: number, bytesMax: number, keysMax = Infinity): RevisionRecord[] {
    if (from < this.#compacted) throw errCompacted({ wanted: from, compactRevision: this.#compacted });
    const records: RevisionRecord[] = [];
    let [bytes, keys] = [0, 0];
    for (let at = Math.max(from, 2); at <= this.#revision; at += PAGE_REVISIONS) {
      for (const stored of this.#stored(at, Math.min(at + PAGE_REVISIONS - 1, this.#revision))) {
        if ((bytes >= bytesMax || keys >= keysMax) && keys > 0) return records;
        const record = this.#record(stored, this.#compacted);
        if (record.kvs.length === 0) continue;
        records.push(record);
        keys += record.kvs.length;
        for (const kv of record.kvs) bytes += kv.key.length + kv.value.length;
      }
    }
    return records;
  }

  #stored(from: number, to: number): StoredRevision[] {
    const query = "SELECT revision, time, body FROM revisions WHERE revision BETWEEN ? AND ? ORDER BY revision, piece";
    return decodeRevisions(this.#sql.exec(query, from, to).toArray());
  }

  /** A record as readers see it when the store is compacted at `compacted`. */
  #record({ revision, time, keys, note }: StoredRevision, compacted: number): RevisionRecord {
    // Of the versions that the compacted revision has written, only tombstones are freed.
    const kvs = keys.map((key) => this.#version(blob(key), revision) ?? makeTombstone(key, revision));
    return { revision, kvs, note: revision > compacted ? note : null, time };
  }

  before(kv: KeyValue): KeyValue | undefined {
    if (kv.modRevision <= this.#compacted) return undefined;
    const old = this.#newestAt(kv.key, kv.modRevision - 1);
    return old !== undefined && isLive(old) ? old : undefined;
  }

  // ---- Compaction

  compact(revision: number): void {
    if (revision <= this.#compacted) throw errCompacted({ wanted: revision, compactRevision: this.#compacted });
    if (revision > this.#revision) throw errFutureRevision({ wanted: revision, revision: this.#revision });
    const query = "SELECT total(freed) AS freed FROM revisions WHERE piece = 0 AND revision > ? AND revision <= ?";
    this.#unreachable += Number(this.#sql.exec(query, this.#compacted, revision).toArray()[0]!["freed"]);
    this.#compacted = revision;
  }

  reclaimable(bytes: number, { after, upTo }: { readonly after: number; readonly upTo: number }): Reclaimable {
    const part = "piece = 0 AND revision > ? AND revision <= ?";
    const from = Math.max(after, this.#compacted);
    const sums = `SELECT revision, total(freed) OVER (ORDER BY revision) AS bytes FROM revisions WHERE ${part}`;
    const [found] = this.#sql
      .exec(`SELECT revision, bytes FROM (${sums}) WHERE bytes >= ? ORDER BY revision LIMIT 1`, from, upTo, bytes)
      .toArray();
    if (found !== undefined) return { revision: Number(found["revision"]), bytes: Number(found["bytes"]) };
    const [all] = this.#sql.exec(`SELECT total(freed) AS bytes FROM revisions WHERE ${part}`, from, upTo).toArray();
    return { revision: upTo, bytes: Number(all!["bytes"]) };
  }

  compactStep(budget: number): boolean {
    let to = this.#compacted;
    for (const { revision } of this.#held) to = Math.min(to, revision);
    if (this.#pins > 0 || this.#freedTo >= to) return true;
    try {
      return this.#db.transactionSync(() => {
        const done = this.#freeSome(budget, to);
        this.#host.saveTotals();
        return done;
      });
    } catch (error) {
      this.#host.loadTotals();
      throw error;
    }
  }

  #freeSome(budget: number, to: number): boolean {
    this.#found = null;
    let left = budget;
    while (this.#freedTo < to) {
      const revision = this.#freedTo + 1;
      const keys = this.#stored(revision, revision)[0]?.keys ?? [];
      for (; this.#freedPart < keys.length; this.#freedPart++) {
        if (left-- <= 0) return false;
        this.#free(keys[this.#freedPart]!, revision);
      }
      this.#freedPart = 0;
      this.#freedTo = revision;
      // The record of the compaction revision itself stays readable.
      this.#sql.exec("DELETE FROM revisions WHERE revision < ?", revision);
    }
    return true;
  }

  /** Frees the versions of a key that the compaction made unreachable: all before this revision, and this one if it is a tombstone. */
  #free(key: Bytes, revision: number): void {
    const gone = "key = ?1 AND (mod < ?2 OR (mod = ?2 AND version = 0))";
    const sizes = `SELECT mod, length(key) + length(value) + ifnull(length(type), 0) AS bytes FROM versions WHERE ${gone}`;
    const rows = this.#sql.exec(sizes, blob(key), revision).toArray();
    if (rows.length === 0) return;
    this.#sql.exec(`DELETE FROM versions WHERE ${gone}`, blob(key), revision);
    for (const { bytes } of rows) {
      this.#bytes -= Number(bytes) + OVERHEAD;
      this.#unreachable -= Number(bytes) + OVERHEAD;
    }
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
    const isNewest = (): boolean => revision === this.#revision && this.#pending.length === 0;
    const held: HeldRevision = {
      revision,
      scan: (range, options = {}) => {
        if (!this.#held.has(held)) this.#past(revision); // may be compacted
        return isNewest() ? this.#scan(boundsOf(range), options.reverse) : this.#scanPast(boundsOf(range), revision, options);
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
    assert(this.#pending.length === 0, () => "cannot freeze the store with pending changes");
    const [revision, compactedRevision] = [this.#revision, this.#compacted];
    const lacksDeletions = this.lacksCompactedDeletions;
    const [oldest] = this.#sql.exec("SELECT revision FROM revisions ORDER BY revision LIMIT 1").toArray();
    return {
      revision,
      compactedRevision,
      versionsFrom: (key, after) => this.#retainedFrom(key, after, compactedRevision, revision),
      history: () => inMemory(this.#history(compactedRevision, revision)),
      record: (at) => {
        const stored = this.#stored(at, at)[0]!;
        const { note, time, kvs: all } = this.#record(stored, compactedRevision);
        const kvs = at > compactedRevision ? all : all.filter(isLive);
        return { note, time, author: stored.author, length: kvs.length, key: (index) => kvs[index]!.key };
      },
      deletions: () => (lacksDeletions ? undefined : this.#deletionsOf(compactedRevision)),
      firstRecord: Math.max(compactedRevision, Number(oldest?.["revision"] ?? revision + 1)),
      release: this.pin(),
    };
  }

  #deletionsOf(compacted: number): Deletion[] | undefined {
    const [stored] = this.#stored(compacted, compacted);
    return stored && this.#record(stored, compacted).kvs.flatMap((kv, at): Deletion[] => (isLive(kv) ? [] : [[at, kv.key]]));
  }

  /** As in MemoryVersionStore. */
  *#history(compacted: number, revision: number): Generator<KeyValue | undefined, void, void> {
    const query = `SELECT key, mod FROM versions v WHERE version > 0
      AND mod = (SELECT max(mod) FROM versions b WHERE b.key = v.key AND b.mod <= ?) ORDER BY mod, key`;
    for (const row of this.#sql.exec(query, compacted).toArray()) yield this.#version(row["key"] as ArrayBuffer, Number(row["mod"]));
    for (let at = compacted + 1; at <= revision; at++) {
      for (const kv of this.#stored(at, at).flatMap((stored) => this.#record(stored, compacted).kvs)) {
        const replaced = kv.version === 1 ? this.#newestAt(kv.key, at - 1) : undefined;
        if (replaced !== undefined && isLive(replaced)) yield makeTombstone(kv.key, at);
        yield kv;
      }
      yield undefined;
    }
  }

  /** As in MemoryVersionStore: the versions visible at `compacted`, and all later ones up to `revision`. */
  *#retainedFrom(key: Bytes, after: number, compacted: number, revision: number): Generator<KeyValue, void, void> {
    const query = `SELECT key, mod FROM versions v WHERE (key, mod) > (?1, ?2) AND mod <= ?4
      AND (mod > ?3 OR (version > 0 AND mod = (SELECT max(mod) FROM versions b WHERE b.key = v.key AND b.mod <= ?3)))
      ORDER BY key, mod LIMIT ?5`;
    let [from, mod] = [blob(key), after];
    for (;;) {
      const rows = this.#sql.exec(query, from, mod, compacted, revision, PAGE_KEYS).toArray();
      for (const row of rows) yield this.#version(row["key"] as ArrayBuffer, Number(row["mod"]))!;
      if (rows.length < PAGE_KEYS) return;
      const last = rows.at(-1)!;
      [from, mod] = [last["key"] as ArrayBuffer, Number(last["mod"])];
    }
  }

  adopt({ revision, compactedRevision, newest, blocks, log, bytes, hash, deletions }: LoadedVersions): void {
    this.#held.clear();
    for (const table of ["versions", "live", "revisions"]) this.#sql.exec(`DELETE FROM ${table}`);
    let live = 0;
    for (const last of newest) {
      const name = blocks.key(last);
      const key = blob(name);
      for (let ref = last; ref !== NO_REF; ref = blocks.previous(ref)) insertVersion(this.#sql, blocks.read(ref, name), key);
      if (!blocks.isLive(last)) continue;
      live++;
      this.#sql.exec("INSERT INTO live (key, mod) VALUES (?, ?)", key, blocks.modRevision(last));
    }
    for (let at = log.first; at < log.end; at++) {
      const entry = log.entry(at);
      const written = refsOf(entry).map((ref) => blocks.key(ref));
      const keys = at === compactedRevision && deletions !== undefined ? deletions.mergedWith(written) : written;
      const record = { revision: at, time: log.time(at), keys, note: noteOf(entry, blocks), author: log.author(at) };
      writeRevision(this.#sql, record, log.freedBetween(at, at));
    }
    const freedTo = Math.max(1, compactedRevision);
    const partial = log.first === compactedRevision && deletions === undefined ? compactedRevision : undefined;
    this.setTotals({ revision, compacted: compactedRevision, freedTo, bytes, unreachable: 0, hash, keys: live, partial });
  }

  raiseRevision(revision: number): void {
    assert(
      this.#pending.length === 0 && this.#pins + this.#held.size === 0,
      () => "cannot raise the revision with pending changes or pinned versions",
    );
    assert(revision >= this.#revision, () => `cannot lower the revision from ${this.#revision} to ${revision}`);
    if (this.#compacted < this.#revision) this.compact(this.#revision);
    this.compactStep(Infinity);
    this.#sql.exec("DELETE FROM revisions");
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
      const listedAt = this.#sql.exec("SELECT mod FROM live WHERE key = ?", blob(key)).toArray()[0]?.["mod"];
      const known = isLive(newest) ? newest.modRevision : undefined;
      assert(listedAt === known, () => `${JSON.stringify(key)} is listed with revision ${String(listedAt)}, but its newest is ${known}`);
      if (known === undefined) return;
      hash = (hash + versionHash(newest)) | 0;
      keys++;
    };
    for (const row of this.#sql.exec(`SELECT ${COLUMNS} FROM versions ORDER BY key, mod`).toArray()) {
      const kv = versionOf(row);
      bytes += versionBytes(kv);
      if (newest?.key !== kv.key) close();
      newest = kv;
    }
    close();
    const listed = Number(this.#sql.exec("SELECT count(*) AS keys FROM live").toArray()[0]!["keys"]);
    assert(bytes === this.#bytes, () => `the store has ${bytes} bytes, but a total of ${this.#bytes}`);
    assert(hash === this.#hash, () => `the hash of the live versions is ${hash}, but the store has ${this.#hash}`);
    assert(keys === this.#keys && listed === keys, () => `${keys} keys exist, ${listed} are listed and ${this.#keys} are counted`);
    const isFreed = this.#freedTo < this.#compacted || this.#unreachable === 0;
    assert(isFreed, () => `${this.#unreachable} bytes are counted as unreachable after compaction`);
  }
}

const orderOf = (reverse: boolean): string => (reverse ? "DESC" : "ASC");

/** Bytes that `versionBytes` adds to key and value. */
const OVERHEAD = versionBytes(makeTombstone(EMPTY, 0));

/** @throws QuorateError requestTooLarge, with the limit */
function refuseTooLarge(bytes: number): void {
  if (bytes <= ROW_BYTES_MAX) return;
  const message = `etcdserver: request is too large: key and value have ${bytes} bytes, but the limit for a row of a Durable Object is ${ROW_BYTES_MAX}`;
  throw new QuorateError("invalidArgument", "requestTooLarge", message, { bytes, bytesMax: ROW_BYTES_MAX });
}
