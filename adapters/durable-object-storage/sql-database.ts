/**
 * The part of a Durable Object's storage API that is used here. `ctx.storage` implements it, and tests use `node:sqlite`.
 * Source: https://developers.cloudflare.com/durable-objects/api/sqlite-storage-api/.
 */

/** Numbers are doubles, so integers of 2^53 and above are passed as text. Bytes are returned as an `ArrayBuffer`. */
export type SqlValue = ArrayBuffer | string | number | null;

export interface SqlDatabase {
  /** Runs one statement. Callers read all rows before the next statement, so that no cursor stays open. */
  exec(query: string, ...bindings: SqlValue[]): { toArray(): Record<string, SqlValue>[] };
  /** Size on disk, in bytes. */
  readonly databaseSize: number;
}

export interface SqlTransactions {
  readonly sql: SqlDatabase;
  /** Runs `work` synchronously. If it throws, everything is rolled back and the error is rethrown. Can be nested. */
  transactionSync<T>(work: () => T): T;
  /** Resolves when all previous writes are durable. */
  sync(): Promise<void>;
}

/** Maximum size of key and value together, in bytes: the platform's limit of 2 MB for a row, less its overhead. */
export const ROW_BYTES_MAX = 2_000_000;

/** Characters per text chunk. Fits into a row even if each character takes two bytes. */
export const TEXT_CHUNK_CHARS = 900_000;

/** Bytes per chunk of a record that may be larger than a row. */
export const ROW_CHUNK_BYTES = 1_000_000;
