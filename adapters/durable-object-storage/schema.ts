/**
 * The tables in which a Durable Object keeps a namespace.
 *
 * The platform limits and bills written rows, including indexes and deletions. So each table has only the order that is needed, and
 * commands write few rows: a put writes the version, the live key, the revision and, once per transaction, the totals. Numbers are below
 * 2^53, because the platform passes doubles; IDs of leases are decimal text.
 */
import { QuorateError } from "../../core/errors.ts";
import { FIRST_STATE_VERSION } from "../../core/store/state-machine-version.ts";
import type { SqlDatabase } from "./sql-database.ts";

/** Version of the tables below. */
const FORMAT = "1";
/** The same tables with a state-machine version above 1, so that releases that support only version 1 refuse them explicitly. */
const FORMAT_VERSIONED = "2";

const TABLES = [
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
  // Metadata as text, in chunks of 900,000 characters: `format`, `totals`, `alarms` and `auth`; and the Worker's `birth` (IDs and token
  // secret), `quota`, `listed`, `closed`, `name` and `backup`. `totals` is JSON, written once per transaction and read when the object
  // wakes up: applied index, clock, state-machine version, the highest version that the writing release supports and since when, counts,
  // sizes and hash sums.
  `CREATE TABLE IF NOT EXISTS facts (name TEXT NOT NULL, piece INTEGER NOT NULL, body TEXT NOT NULL, PRIMARY KEY (name, piece)) WITHOUT ROWID`,
];

/** Creates some of the tables. */
export function createTables(sql: SqlDatabase, names: readonly string[]): void {
  for (const table of TABLES) if (names.includes(/EXISTS (\w+)/.exec(table)![1]!)) sql.exec(table);
}

/** Updates the table format to record whether the state-machine version is above 1. */
export function markStateVersion(sql: SqlDatabase, version: number): void {
  sql.exec("UPDATE facts SET body = ? WHERE name = 'format'", version === FIRST_STATE_VERSION ? FORMAT : FORMAT_VERSIONED);
}

/** Whether there are tables, so that there can be data. */
export function hasTables(sql: SqlDatabase): boolean {
  return sql.exec("SELECT name FROM sqlite_master WHERE name = 'facts'").toArray().length > 0;
}

/** Creates missing tables. @throws QuorateError unimplemented if a newer release has written them */
export function prepareTables(sql: SqlDatabase): void {
  if (!hasTables(sql)) {
    for (const table of TABLES) sql.exec(table);
    sql.exec("INSERT INTO facts (name, piece, body) VALUES ('format', 0, ?)", FORMAT);
    return;
  }
  const format = String(sql.exec("SELECT body FROM facts WHERE name = 'format'").toArray()[0]?.["body"]);
  if (format !== FORMAT && format !== FORMAT_VERSIONED) {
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
