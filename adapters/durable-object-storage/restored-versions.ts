/**
 * Restores the versions of a snapshot row by row into staging tables, so that neither memory nor transaction size limits a restore. After
 * verification, the staging tables replace the live ones atomically. They have the row format, which is
 * migrated like any other afterwards.
 */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { errMalformed } from "../../core/bytes/msgpack.ts";
import { NO_LEASE } from "../../core/store/command.ts";
import type { CompactedDeletions } from "../../core/store/mvcc/compacted-deletions.ts";
import { type ReadVersion, isLive, versionBytes } from "../../core/store/mvcc/version.ts";
import type { VersionLoaderOptions, VersionSink } from "../../core/store/mvcc/version-loader.ts";
import type { VersionRow } from "../../core/store/mvcc/version-row.ts";
import { VersionTotaller } from "../../core/store/mvcc/version-totals.ts";
import type { V2Note } from "../../core/store/v2-tree/v2-command.ts";
import { TOTALS } from "./entries.ts";
import { writeShortMetadata } from "./metadata.ts";
import { blob, bytesOf } from "./blobs.ts";
import { type StoredRevision, encodeChanges, writeRevisionRows } from "./revision-records.ts";
import { createTables, resetToRows } from "./schema.ts";
import type { SqlDatabase, SqlTransactions } from "./sql-database.ts";
import type { VersionTotals } from "./sql-version-store.ts";
import { RESTORED_SUBJECTS } from "./restored-subjects.ts";
import { Tables } from "./tables.ts";

/** Tables that are replaced as a whole. */
const REPLACED = ["versions", "live", "revisions"] as const;
const PREFIX = "restored_";
/** Collects the keys of each revision, because the snapshot is sorted by key. */
const CHANGES = "restored_changes";

/** A view of the database in which table names refer to the staging tables. */
function staging(sql: SqlDatabase): SqlDatabase {
  const known = new Map<string, string>();
  return {
    exec: (query, ...bindings) => {
      let renamed = known.get(query);
      if (renamed === undefined)
        known.set(query, (renamed = query.replace(/\b(INTO|FROM|EXISTS) (versions|live|revisions)\b/, `$1 ${PREFIX}$2`)));
      return sql.exec(renamed, ...bindings);
    },
    get databaseSize() {
      return sql.databaseSize;
    },
  };
}

/** Drops the staging tables of an interrupted restore. */
export function dropRestored(sql: SqlDatabase): void {
  const [left] = sql.exec("SELECT name FROM sqlite_master WHERE name LIKE 'restored!_%' ESCAPE '!' LIMIT 1").toArray();
  if (left === undefined) return;
  for (const table of [CHANGES, RESTORED_SUBJECTS, ...REPLACED.map((name) => PREFIX + name)]) sql.exec(`DROP TABLE IF EXISTS ${table}`);
}

/**
 * Replaces the versions in use, and discards leases, deadlines, sessions and subjects. Call this in a transaction, then open the storage again and
 * correct its totals.
 */
export function adoptRestored(db: SqlTransactions): void {
  const { sql } = db;
  const totals = new Tables(db).get(TOTALS);
  resetToRows(sql);
  if (totals !== undefined) writeShortMetadata(sql, "totals", totals);
  for (const table of REPLACED) {
    sql.exec(`DROP TABLE ${table}`);
    sql.exec(`ALTER TABLE ${PREFIX}${table} RENAME TO ${table}`);
  }
  sql.exec(`DROP TABLE IF EXISTS ${CHANGES}`);
}

export class RestoredVersions implements VersionSink<VersionTotals> {
  readonly #sql: SqlDatabase;
  readonly #options: VersionLoaderOptions;
  readonly #hasHistory: boolean;
  readonly #checked: VersionTotaller;
  #last: ReadVersion | null = null;
  /** The record of the compacted revision, which is written when its deletions are known. */
  #compacted: StoredRevision | undefined;
  #bytes = 0;
  #nextRevision: number;

  /** @param hasHistory false stores only the newest version of each key, as if all history was compacted */
  constructor(sql: SqlDatabase, options: VersionLoaderOptions, hasHistory: boolean) {
    this.#checked = new VersionTotaller(options);
    this.#sql = staging(sql);
    this.#options = options;
    this.#hasHistory = hasHistory;
    this.#nextRevision = options.firstRecord;
    dropRestored(sql);
    createTables(this.#sql, REPLACED);
    sql.exec(
      `CREATE TABLE ${CHANGES} (mod INTEGER NOT NULL, key BLOB NOT NULL, freed INTEGER NOT NULL, PRIMARY KEY (mod, key)) WITHOUT ROWID`,
    );
  }

  version(row: VersionRow): string | null {
    const problem = this.#checked.version(row);
    if (problem !== null) return problem;
    const last = this.#last;
    const kv = row.read(row.key ?? last!.key);
    if (!row.hasSameKey) this.#closeKey();
    this.#last = kv;
    if (this.#hasHistory) this.#keep(kv, row.hasSameKey ? last : null);
    return null;
  }

  #keep(kv: ReadVersion, before: ReadVersion | null): void {
    this.#insert(kv);
    if (kv.modRevision < this.#options.firstRecord) return;
    const freed = (before !== null && isLive(before) ? versionBytes(before) : 0) + (isLive(kv) ? 0 : versionBytes(kv));
    this.#sql.exec(`INSERT INTO ${CHANGES} (mod, key, freed) VALUES (?, ?, ?)`, kv.modRevision, blob(kv.key), freed);
  }

  #insert(kv: ReadVersion): void {
    const { key, modRevision, createRevision, version, lease, contentType, value } = kv;
    this.#sql.exec(
      "INSERT INTO versions (key, mod, created, version, lease, type, value) VALUES (?, ?, ?, ?, ?, ?, ?)",
      blob(key),
      modRevision,
      createRevision,
      version,
      lease === NO_LEASE ? null : lease,
      contentType === undefined ? null : blob(contentType),
      typeof value === "string" ? blob(value) : new Uint8Array(value).buffer, // a Buffer shares its memory with its slices
    );
    this.#bytes += versionBytes(kv);
  }

  /** Adds the last key to `live` unless it is deleted, and attaches it to its lease. */
  #closeKey(): void {
    const newest = this.#last;
    if (newest === null || !isLive(newest)) return;
    if (!this.#hasHistory) this.#insert(newest);
    this.#sql.exec("INSERT INTO live (key, mod) VALUES (?, ?)", blob(newest.key), newest.modRevision);
    if (newest.lease !== NO_LEASE) this.#options.leases.attach(newest.lease, newest.key);
  }

  revision(time: number, order: readonly number[] | null, note: V2Note | null, author: Bytes): void {
    this.#checked.revision(time, order, note, author);
    const revision = this.#nextRevision++;
    if (!this.#hasHistory) return;
    const rows = this.#sql.exec(`SELECT key, freed FROM ${CHANGES} WHERE mod = ? ORDER BY key`, revision).toArray();
    const positions = order ?? [0];
    if (rows.length !== positions.length)
      throw errMalformed(`revision ${revision} has ${rows.length} keys, but an order for ${positions.length}`);
    const keys: Bytes[] = [];
    for (const [at, { key }] of rows.entries()) keys[positions[at]!] = bytesOf(key);
    const freed = rows.reduce((sum, row) => sum + Number(row["freed"]), 0);
    const record = { revision, time, keys, note, author, freed };
    if (revision === this.#options.compactedRevision) this.#compacted = record;
    else this.#writeRecord(record);
  }

  #writeRecord(record: StoredRevision): void {
    writeRevisionRows(this.#sql, record, encodeChanges(record));
  }

  finish(deletions?: CompactedDeletions): VersionTotals {
    const { hash, keyCount: keys } = this.#checked.finish();
    this.#closeKey();
    const { revision, compactedRevision } = this.#options;
    const compacted = this.#hasHistory ? compactedRevision : revision;
    const first = this.#compacted;
    if (first !== undefined) this.#writeRecord({ ...first, keys: deletions?.mergedWith(first.keys) ?? first.keys, freed: 0 });
    const partial = deletions === undefined ? first?.revision : undefined;
    return { revision, compacted, partial, freedTo: Math.max(1, compacted), bytes: this.#bytes, unreachable: 0, hash, keys };
  }
}
