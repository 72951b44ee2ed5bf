/**
 * The commits since the last checkpoint, one per row. Rows are overwritten and never deleted, because a deletion is billed like a write.
 * A checkpoint starts a new epoch at slot 0, which invalidates the rows of earlier epochs.
 */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { readMetadata, writeShortMetadata } from "./metadata.ts";
import { blob, bytesOf } from "./blobs.ts";
import type { SqlDatabase } from "./sql-database.ts";

/** Maximum size of all records of an epoch, which waking up has to read. */
const JOURNAL_BYTES_MAX = 1_000_000;
/** Slots per query, so that few rows of earlier epochs are read. */
const READ_SLOTS = 32;

export class Journal {
  readonly #sql: SqlDatabase;
  readonly #slots: number;
  #epoch = 0;
  #length = 0;
  #bytes = 0;

  /** @param slots maximum number of records per epoch */
  constructor(sql: SqlDatabase, slots: number) {
    this.#sql = sql;
    this.#slots = slots;
  }

  /** Reads the records of the current epoch, oldest first. Must precede the first `append`. */
  load(): Bytes[] {
    this.#epoch = Number(readMetadata(this.#sql, "epoch") ?? 0);
    const records: Bytes[] = [];
    const query = "SELECT body FROM journal WHERE slot >= ? AND slot < ? AND epoch = ? ORDER BY slot";
    for (let from = 0; records.length === from; from += READ_SLOTS) {
      for (const { body } of this.#sql.exec(query, from, from + READ_SLOTS, this.#epoch).toArray()) records.push(bytesOf(body));
    }
    this.#length = records.length;
    this.#bytes = records.reduce((sum, { length }) => sum + length, 0);
    return records;
  }

  /** Number of records in the current epoch. */
  get length(): number {
    return this.#length;
  }

  /** @returns false, without writing, if the journal is full */
  append(record: Bytes): boolean {
    if (this.#length >= this.#slots || this.#bytes + record.length > JOURNAL_BYTES_MAX) return false;
    const query = `INSERT INTO journal (slot, epoch, body) VALUES (?, ?, ?)
      ON CONFLICT (slot) DO UPDATE SET epoch = excluded.epoch, body = excluded.body`;
    this.#sql.exec(query, this.#length, this.#epoch, blob(record));
    this.#length++;
    this.#bytes += record.length;
    return true;
  }

  /** Discards all records. */
  restart(): void {
    writeShortMetadata(this.#sql, "epoch", String(this.#epoch + 1));
    this.#epoch++;
    this.#length = this.#bytes = 0;
  }
}
