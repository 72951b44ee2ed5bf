/**
 * The row format of releases before 0.3, in which each entry is a row of its section's table. It is used
 * for the part of the state that is not migrated yet.
 */
import { type Bytes, EMPTY } from "../../core/bytes/bytes.ts";
import {
  CLIENTS,
  DEADLINES,
  DUE,
  type Entry,
  type Field,
  LEASES,
  LEASE_KEYS,
  LIVE,
  NUMBER_BYTES,
  REVISIONS,
  SESSIONS,
  type SortedEntries,
  type Span,
  TOTALS,
  VERSIONS,
  endOf,
  numberAt,
  pack,
  packWithBody,
  sortable,
  splitVersionKey,
  unpackWithBody,
  versionKey,
} from "./entries.ts";
import { readMetadata, writeShortMetadata } from "./metadata.ts";
import { blob, bytesOf } from "./blobs.ts";
import { writeRevisionRows } from "./revision-records.ts";
import type { SqlDatabase, SqlValue } from "./sql-database.ts";

/** Longer values are read one at a time, so that a batch needs little memory. */
const BATCHED_BYTES_MAX = 8 * 1024;

type Row = Record<string, SqlValue>;

/** How the entries of a section are stored. Keys are given with their section. */
interface RowTable {
  readonly table: string;
  /** The columns of the key, in sort order. */
  readonly order: readonly string[];
  /** The other columns that `entry` needs. A column `large` that is true ends a batch. */
  readonly columns: string;
  /** What to select from, if not `table`. */
  readonly source?: string;
  /** The lowest values of `order` whose key is not below `key`, which is a key, a key followed by a zero byte, or the section alone. */
  readonly bound: (key: string) => SqlValue[];
  readonly entry: (row: Row, sql: SqlDatabase) => Entry;
  /** @param bound that of the entry's key. Absent for an index that SQLite maintains */
  readonly write?: (sql: SqlDatabase, bound: SqlValue[], value: string) => void;
}

const fieldOf = (value: SqlValue | undefined): Field => (typeof value === "object" && value !== null ? bytesOf(value) : (value ?? null));
const fieldsOf = (row: Row, ...names: string[]): Field[] => names.map((name) => fieldOf(row[name]));
const blobOrNull = (field: Field | undefined): SqlValue => (field === null ? null : blob(field as Bytes));
/** Text has no control characters, so this replacement keeps the order. SQLite leaves zero bytes in text undefined. */
const textBound = (text: string): string => text.replace("\0", "\x01");

function numberBound(key: string, at: number): number {
  return key.length <= at ? 0 : numberAt(key, at) + (key.length > at + NUMBER_BYTES ? 1 : 0);
}

function replaceRow(sql: SqlDatabase, target: string, values: readonly SqlValue[]): void {
  sql.exec(`INSERT OR REPLACE INTO ${target} VALUES (${values.map(() => "?").join(", ")})`, ...values);
}

const TABLES: Readonly<Record<string, RowTable>> = {
  [DUE]: {
    table: "deadlines",
    order: ["at", "lease"],
    columns: "NULL",
    bound: (key) => [key === DUE ? 0 : numberAt(key, 1), textBound(key.slice(1 + NUMBER_BYTES))],
    entry: ({ at, lease }) => [DUE + sortable(Number(at)) + String(lease), ""],
  },
  [DEADLINES]: {
    table: "deadlines",
    order: ["lease"],
    columns: "at",
    bound: (key) => [textBound(key.slice(1))],
    entry: ({ at, lease }) => [DEADLINES + String(lease), String(at)],
    write: (sql, bound, at) =>
      sql.exec("INSERT INTO deadlines (lease, at) VALUES (?, ?) ON CONFLICT (lease) DO UPDATE SET at = excluded.at", ...bound, Number(at)),
  },
  [LEASES]: {
    table: "leases",
    order: ["id"],
    columns: "place, ttl, remaining, path, expires",
    bound: (key) => [textBound(key.slice(1))],
    entry: (row) => [LEASES + String(row["id"]), pack(fieldsOf(row, "place", "ttl", "remaining", "path", "expires"))],
    write: (sql, bound, value) => {
      const [place, ttl, remaining, path, expires] = JSON.parse(value) as [Field, Field, Field, Field, Field];
      replaceRow(sql, "leases (id, place, ttl, remaining, path, expires)", [...bound, place, ttl, remaining, blobOrNull(path), expires]);
    },
  },
  [LEASE_KEYS]: {
    table: "lease_keys",
    order: ["lease", "key"],
    columns: "NULL",
    bound: (key) => {
      const space = key.indexOf(" ");
      return space < 0 ? [key.slice(1), blob(EMPTY)] : [key.slice(1, space), blob(key.slice(space + 1) as Bytes)];
    },
    entry: ({ lease, key }) => [`${LEASE_KEYS}${String(lease)} ${bytesOf(key)}`, ""],
    write: (sql, bound) => sql.exec("INSERT OR IGNORE INTO lease_keys (lease, key) VALUES (?, ?)", ...bound),
  },
  [CLIENTS]: {
    table: "sessions",
    order: ["client"],
    columns: "place",
    bound: (key) => [textBound(key.slice(1))],
    entry: ({ client, place }) => [CLIENTS + String(client), String(place)],
  },
  [SESSIONS]: {
    table: "sessions",
    order: ["place"],
    columns: "client, sequence, used, revision, outcome",
    bound: (key) => [numberBound(key, 1)],
    entry: (row) => [SESSIONS + sortable(Number(row["place"])), pack(fieldsOf(row, "client", "sequence", "used", "revision", "outcome"))],
    write: (sql, bound, value) =>
      replaceRow(sql, "sessions (place, client, sequence, used, revision, outcome)", [...bound, ...(JSON.parse(value) as Field[])]),
  },
  [LIVE]: {
    table: "live",
    order: ["key"],
    source: "live CROSS JOIN versions USING (key, mod)",
    columns: "mod, created, version, lease, type, length(value) AS size",
    bound: (key) => [blob(key.slice(1) as Bytes)],
    entry: (row) => [LIVE + bytesOf(row["key"]), pack(fieldsOf(row, "mod", "created", "version", "lease", "type", "size"))],
    write: (sql, bound, value) => replaceRow(sql, "live (key, mod)", [...bound, (JSON.parse(value) as [number])[0]]),
  },
  [REVISIONS]: {
    table: "revisions",
    order: ["revision"],
    source: "(SELECT * FROM revisions WHERE piece = 0)",
    columns: `time, freed, length(body) > ${BATCHED_BYTES_MAX} AS large, iif(length(body) > ${BATCHED_BYTES_MAX}, NULL, body) AS body`,
    bound: (key) => [numberBound(key, 1)],
    entry: (row, sql) => {
      const query = "SELECT body FROM revisions WHERE revision = ? ORDER BY piece";
      const chunks = row["large"] === 1 ? sql.exec(query, row["revision"]!).toArray() : [row];
      const body = chunks.map((chunk) => bytesOf(chunk["body"])).join("");
      return [REVISIONS + sortable(Number(row["revision"])), packWithBody(fieldsOf(row, "time", "freed"), body)];
    },
    write: (sql, [revision], value) => {
      const [[time, freed], body] = unpackWithBody<[number, number]>(value);
      writeRevisionRows(sql, { revision: Number(revision), time, freed }, body);
    },
  },
  [VERSIONS]: {
    table: "versions",
    order: ["key", "mod"],
    columns: `created, version, lease, type, length(value) > ${BATCHED_BYTES_MAX} AS large,
      iif(length(value) > ${BATCHED_BYTES_MAX}, NULL, value) AS value`,
    bound: (key) => (key === VERSIONS ? [blob(EMPTY), 0] : [blob(splitVersionKey(key)[0]), numberBound(key, key.indexOf("\0\0") + 2)]),
    entry: (row, sql) => {
      const query = "SELECT value FROM versions WHERE key = ? AND mod = ?";
      const { value } = row["large"] === 1 ? sql.exec(query, row["key"]!, row["mod"]!).toArray()[0]! : row;
      const fields = fieldsOf(row, "created", "version", "lease", "type");
      return [versionKey(bytesOf(row["key"]), Number(row["mod"])), packWithBody(fields, bytesOf(value))];
    },
    write: (sql, bound, packed) => {
      const [[created, version, lease, type], value] = unpackWithBody<[Field, Field, Field, Field]>(packed);
      const columns = [...bound, created, version, lease, blobOrNull(type), blob(value)];
      replaceRow(sql, "versions (key, mod, created, version, lease, type, value)", columns);
    },
  },
};

/** Compares the key columns with parameters. */
const compared = ({ order }: RowTable, operator: string): string =>
  `(${order.join(", ")}) ${operator} (${order.map(() => "?").join(", ")})`;

const selectFrom = ({ order, columns, source, table }: RowTable): string =>
  `SELECT ${order.join(", ")}, ${columns} FROM ${source ?? table}`;

function within(table: RowTable, { from, to }: Span): [condition: string, bindings: SqlValue[]] {
  if (to === endOf(from)) return [compared(table, ">="), table.bound(from)];
  return [`${compared(table, ">=")} AND ${compared(table, "<")}`, [...table.bound(from), ...table.bound(to)]];
}

export class RowEntries implements SortedEntries {
  readonly #sql: SqlDatabase;

  constructor(sql: SqlDatabase) {
    this.#sql = sql;
  }

  get(key: string): string | undefined {
    if (key === TOTALS) return readMetadata(this.#sql, "totals");
    const table = TABLES[key[0]!]!;
    const [row] = this.#sql.exec(`${selectFrom(table)} WHERE ${compared(table, "=")}`, ...table.bound(key)).toArray();
    return row && table.entry(row, this.#sql)[1];
  }

  set(key: string, value: string): void {
    if (key === TOTALS) return writeShortMetadata(this.#sql, "totals", value);
    const table = TABLES[key[0]!]!;
    table.write?.(this.#sql, table.bound(key), value);
  }

  delete(key: string): void {
    const table = TABLES[key[0]!]!;
    if (table.write !== undefined) this.#sql.exec(`DELETE FROM ${table.table} WHERE ${compared(table, "=")}`, ...table.bound(key));
  }

  batch(span: Span, reverse: boolean, limit: number): Entry[] {
    if (span.from[0] === TOTALS) {
      const totals = span.from === TOTALS ? this.get(TOTALS) : undefined;
      return totals === undefined ? [] : [[TOTALS, totals]];
    }
    const table = TABLES[span.from[0]!]!;
    const [condition, bindings] = within(table, span);
    const order = table.order.map((column) => (reverse ? `${column} DESC` : column)).join(", ");
    const entries: Entry[] = [];
    for (const row of this.#sql.exec(`${selectFrom(table)} WHERE ${condition} ORDER BY ${order} LIMIT ?`, ...bindings, limit).toArray()) {
      entries.push(table.entry(row, this.#sql));
      if (row["large"] === 1) break;
    }
    return entries;
  }

  /** Not for revisions, which may have several rows. */
  count(span: Span): number {
    const table = TABLES[span.from[0]!]!;
    const [condition, bindings] = within(table, span);
    return Number(
      this.#sql.exec(`SELECT count(*) AS entries FROM ${table.table} WHERE ${condition}`, ...bindings).toArray()[0]!["entries"],
    );
  }
}
