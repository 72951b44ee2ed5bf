/**
 * The SQLite tables in which a Durable Object keeps a namespace, in the paged format and in the row format of releases before 0.3. See
 * docs/formats/tables.md. Numbers are below 2^53, because the platform passes doubles; IDs of leases are decimal text.
 */
import { QuorateError } from "../../core/errors.ts";
import { FIRST_STATE_VERSION } from "../../core/store/state-machine-version.ts";
import { FIRST_KEY } from "./entries.ts";
import { readMetadata, removeMetadata, writeMetadata, writeShortMetadata } from "./metadata.ts";
import type { SqlDatabase } from "./sql-database.ts";

/** The row format. */
const FORMAT = "1";
/** The same tables with a state-machine version above 1, so that releases that support only version 1 refuse them explicitly. */
const FORMAT_VERSIONED = "2";
/** The paged format, also while some entries are still in rows. */
const FORMAT_PAGED = "3";

/** Name of the metadata that holds, as JSON, the first key that is still in the row format. */
export const BOUNDARY = "boundary";

const ROW_TABLES = [
  // All retained versions. Version 0 is a tombstone. The last row of a key is its newest version. `type` is the content type.
  `CREATE TABLE IF NOT EXISTS versions (key BLOB NOT NULL, mod INTEGER NOT NULL, created INTEGER NOT NULL, version INTEGER NOT NULL,
     lease TEXT, type BLOB, value BLOB NOT NULL, PRIMARY KEY (key, mod)) WITHOUT ROWID`,
  // The existing keys, without their values, so that counting and skipping keys reads little.
  `CREATE TABLE IF NOT EXISTS live (key BLOB NOT NULL PRIMARY KEY, mod INTEGER NOT NULL) WITHOUT ROWID`,
  // The changes of each revision, in chunks of 1,000,000 bytes: MessagePack with the keys in write order, nil or the v2 note as in a
  // snapshot (docs/formats/snapshot.md), and the author, if any. `freed`: bytes freed by compacting the revision.
  `CREATE TABLE IF NOT EXISTS revisions (revision INTEGER NOT NULL, piece INTEGER NOT NULL, time INTEGER NOT NULL, freed INTEGER NOT NULL,
     body BLOB NOT NULL, PRIMARY KEY (revision, piece)) WITHOUT ROWID`,
  // `place`: position in grant order. `ttl` is in seconds, `remaining` in milliseconds. `path` and `expires` describe a v2 TTL.
  // An implicit lease has `expires` 0 and no path.
  `CREATE TABLE IF NOT EXISTS leases (id TEXT NOT NULL PRIMARY KEY, place INTEGER NOT NULL, ttl INTEGER NOT NULL, remaining INTEGER,
     path BLOB, expires INTEGER) WITHOUT ROWID`,
  `CREATE TABLE IF NOT EXISTS lease_keys (lease TEXT NOT NULL, key BLOB NOT NULL, PRIMARY KEY (lease, key)) WITHOUT ROWID`,
  // Expiry of the leases by the object's clock, in milliseconds since 1970. Not part of the replicated state.
  `CREATE TABLE IF NOT EXISTS deadlines (lease TEXT NOT NULL PRIMARY KEY, at INTEGER NOT NULL) WITHOUT ROWID`,
  `CREATE INDEX IF NOT EXISTS deadlines_in_order ON deadlines (at)`,
  // The last command of each client, and its outcome as JSON.
  `CREATE TABLE IF NOT EXISTS sessions (client TEXT NOT NULL PRIMARY KEY, place INTEGER NOT NULL, sequence INTEGER NOT NULL,
     used INTEGER NOT NULL, revision INTEGER NOT NULL, outcome TEXT) WITHOUT ROWID`,
  `CREATE INDEX IF NOT EXISTS sessions_in_order ON sessions (place)`,
];

const PAGE_TABLES = [
  // These tables have row IDs: otherwise SQLite would load the whole of each row that it compares during a seek.
  `CREATE TABLE pages (id INTEGER PRIMARY KEY, start BLOB NOT NULL UNIQUE, entries INTEGER NOT NULL, bytes INTEGER NOT NULL,
     body BLOB NOT NULL)`,
  `CREATE TABLE page_tails (page INTEGER NOT NULL, piece INTEGER NOT NULL, body BLOB NOT NULL, PRIMARY KEY (page, piece))`,
  `CREATE TABLE journal (slot INTEGER PRIMARY KEY, epoch INTEGER NOT NULL, body BLOB NOT NULL)`,
];

/** Metadata as text, in both formats. See metadata.ts. */
const FACTS = `CREATE TABLE facts (name TEXT NOT NULL, piece INTEGER NOT NULL, body TEXT NOT NULL, PRIMARY KEY (name, piece)) WITHOUT ROWID`;

const nameOf = (statement: string): string => /(?:EXISTS|TABLE(?! IF)) (\w+)/.exec(statement)![1]!;

/** Creates some tables of the row format. */
export function createTables(sql: SqlDatabase, names: readonly string[]): void {
  for (const table of ROW_TABLES) if (names.includes(nameOf(table))) sql.exec(table);
}

function dropTables(sql: SqlDatabase, statements: readonly string[]): void {
  for (const table of statements) if (table.startsWith("CREATE TABLE")) sql.exec(`DROP TABLE IF EXISTS ${nameOf(table)}`);
}

/** Drops everything that only the row format uses. */
export function dropRowTables(sql: SqlDatabase): void {
  dropTables(sql, ROW_TABLES);
  removeMetadata(sql, "totals");
}

/** Creates the tables of the paged format, without entries. */
export function createPageTables(sql: SqlDatabase): void {
  for (const table of PAGE_TABLES) sql.exec(table);
  sql.exec("INSERT INTO pages (start, entries, bytes, body) VALUES (CAST(? AS BLOB), 0, 0, x'')", FIRST_KEY);
  writeShortMetadata(sql, "format", FORMAT_PAGED);
}

/** Discards all entries, and stores new ones as rows. An object that had the paged format migrates to it again. */
export function resetToRows(sql: SqlDatabase): void {
  dropRowTables(sql);
  for (const table of ROW_TABLES) sql.exec(table);
  if (!hasPagedFormat(sql)) return;
  dropTables(sql, PAGE_TABLES);
  createPageTables(sql);
  writeMetadata(sql, BOUNDARY, JSON.stringify(FIRST_KEY));
}

/** Initializes an empty database in the row format, as releases before 0.3 did. */
export function createRowFormat(sql: SqlDatabase): void {
  for (const table of [FACTS, ...ROW_TABLES]) sql.exec(table);
  writeShortMetadata(sql, "format", FORMAT);
}

export const hasPagedFormat = (sql: SqlDatabase): boolean => readMetadata(sql, "format") === FORMAT_PAGED;

/** Updates the row format to record whether the state-machine version is above 1. */
export function markStateVersion(sql: SqlDatabase, version: number): void {
  if (!hasPagedFormat(sql)) writeShortMetadata(sql, "format", version === FIRST_STATE_VERSION ? FORMAT : FORMAT_VERSIONED);
}

/** Whether there are tables, so that there can be data. */
export function hasTables(sql: SqlDatabase): boolean {
  return sql.exec("SELECT name FROM sqlite_master WHERE name = 'facts'").toArray().length > 0;
}

/** Initializes an empty database in the paged format. @throws QuorateError unimplemented if a newer release has written them */
export function prepareTables(sql: SqlDatabase): void {
  if (!hasTables(sql)) {
    sql.exec(FACTS);
    return createPageTables(sql);
  }
  const format = String(readMetadata(sql, "format"));
  if (![FORMAT, FORMAT_VERSIONED, FORMAT_PAGED].includes(format)) {
    throw new QuorateError("unimplemented", "unknownTables", `the tables have format ${format}: a newer release has written them`, {
      format,
    });
  }
}

/** The state has a state-machine version that only a newer release supports. */
export function errUnknownVersion(version: number): QuorateError {
  return new QuorateError(
    "unimplemented",
    "unknownTables",
    `unsupported state-machine version ${version}: a newer release has written it`,
    {
      rules: version,
    },
  );
}
