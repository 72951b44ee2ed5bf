/**
 * The entries of a namespace, in whichever format they are. Keys below the *boundary* are in pages, and the others in rows. Migrating moves
 * the boundary from the first key to `ROWS_END`, in steps between which the store keeps serving and may restart.
 */
import { errStopped } from "../../core/errors.ts";
import { type Entry, FIRST_KEY, ROWS_END, type SortedEntries, type Span, VERSIONS, endOf } from "./entries.ts";
import { readMetadata, removeMetadata, writeMetadata } from "./metadata.ts";
import { PAGING_LIMITS, PagedEntries, type PagingLimits } from "./paged-entries.ts";
import { RowEntries } from "./row-entries.ts";
import { BOUNDARY, createPageTables, dropRowTables, hasPagedFormat, prepareTables } from "./schema.ts";
import type { SqlTransactions } from "./sql-database.ts";

/** Entries in the first and in the largest batch of a scan. Most scans end early. */
const FIRST_BATCH = 2;
const LARGEST_BATCH = 128;
/** Entries and bytes that one step migrates, which takes some tens of milliseconds. */
const STEP_ENTRIES = 2_000;
const STEP_BYTES = 2_000_000;
/** Above this size a second copy may not fit into the 10 GB of an object, so migrated versions are deleted at once, at one row each. */
const COPIED_BYTES_MAX = 4_000_000_000;
/** Commits from which a wake-up makes a checkpoint. The free plan allows 50 rows read for each request, and one row written. */
const WAKE_JOURNAL_LENGTH = 64;

export class Tables {
  readonly #db: SqlTransactions;
  readonly #rows: RowEntries;
  readonly #paged: PagedEntries;
  #boundary = FIRST_KEY;
  #hasPagedFormat = false;
  /** Whether nothing was written since `load`, so that a rollback cannot have made the memory stale. */
  #isAsLoaded = false;
  /** `failed`: loading has failed, so the memory is incomplete. */
  #state: "open" | "failed" | "closed" = "open";
  #loads = 0;

  /** Creates the tables if there are none. @throws QuorateError unimplemented if a newer release has written them */
  constructor(db: SqlTransactions, limits: PagingLimits = PAGING_LIMITS) {
    db.transactionSync(() => prepareTables(db.sql));
    this.#db = db;
    this.#rows = new RowEntries(db.sql);
    this.#paged = new PagedEntries(db, limits);
    this.load();
  }

  /** Discards everything in memory, and reads it again. Call this after a transaction was rolled back. */
  load(): void {
    if (this.#isAsLoaded || this.#state === "closed") return;
    const { sql } = this.#db;
    this.#state = "failed";
    this.#hasPagedFormat = hasPagedFormat(sql);
    const stored = this.#hasPagedFormat ? readMetadata(sql, BOUNDARY) : JSON.stringify(FIRST_KEY);
    this.#boundary = stored === undefined ? ROWS_END : (JSON.parse(stored) as string);
    if (this.#hasPagedFormat) this.#paged.load();
    this.#loads++;
    this.#isAsLoaded = true;
    this.#state = "open";
  }

  /** Changes whenever entries may have returned to an earlier state. */
  get loads(): number {
    return this.#loads;
  }

  /** From now on, each access fails with the error `stopped`, even if it could be served from memory. */
  close(): void {
    this.#state = "closed";
  }

  #checkOpen(): void {
    if (this.#state !== "open") throw errStopped();
  }

  #formatOf(key: string): SortedEntries {
    this.#checkOpen();
    return key < this.#boundary || key >= ROWS_END ? this.#paged : this.#rows;
  }

  get(key: string): string | undefined {
    return this.#formatOf(key).get(key);
  }

  set(key: string, value: string): void {
    this.#isAsLoaded = false;
    this.#formatOf(key).set(key, value);
  }

  delete(key: string): void {
    this.#isAsLoaded = false;
    this.#formatOf(key).delete(key);
  }

  /** Deletes all entries of a span. */
  clear(span: Span): void {
    for (const [key] of this.scan(span)) this.delete(key);
  }

  /** The non-empty parts of a span on either side of the boundary, in order. */
  #parts({ from, to }: Span): Span[] {
    const boundary = this.#boundary;
    if (from >= to) return [];
    if (to <= boundary || from >= boundary) return [{ from, to }];
    return [
      { from, to: boundary },
      { from: boundary, to },
    ];
  }

  #batch(span: Span, reverse: boolean, limit: number): Entry[] {
    const parts = this.#parts(span);
    for (const part of reverse ? parts.reverse() : parts) {
      const entries = this.#formatOf(part.from).batch(part, reverse, limit);
      if (entries.length > 0) return entries;
    }
    return [];
  }

  /** The first entry of a span within one section, or its last. */
  first(span: Span, reverse = false): Entry | undefined {
    return this.#batch(span, reverse, 1)[0];
  }

  /** Iterates lazily over a span within one section. Entries that change meanwhile may be returned in their old state. */
  *scan(span: Span, reverse = false): Generator<Entry, void, void> {
    let { from, to } = span;
    for (let limit = FIRST_BATCH; ; limit = Math.min(4 * limit, LARGEST_BATCH)) {
      const entries = this.#batch({ from, to }, reverse, limit);
      if (entries.length === 0) return;
      yield* entries;
      const [last] = entries.at(-1)!;
      if (reverse) to = last;
      else from = `${last}\0`;
    }
  }

  count(span: Span): number {
    return this.#parts(span).reduce((sum, part) => sum + this.#formatOf(part.from).count(part), 0);
  }

  /** Stores the changes so far. Call this at the end of a transaction. */
  commit(): void {
    this.#checkOpen();
    this.#paged.commit();
  }

  /** Stores changes that were made outside of a transaction. Resolves when they are durable. */
  async sync(): Promise<void> {
    this.#transact(() => this.commit());
    await this.#db.sync();
  }

  /** Call this after waking up. A long journal saves a busy object writes, but one that often sleeps would read it for every request. */
  shortenJournal(): void {
    this.#checkOpen();
    if (this.#paged.journalLength < WAKE_JOURNAL_LENGTH) return;
    this.#isAsLoaded = false;
    this.#transact(() => this.#paged.checkpoint());
  }

  #transact(work: () => void): void {
    try {
      this.#db.transactionSync(work);
    } catch (error) {
      this.load();
      throw error;
    }
  }

  /** Whether the tables of the paged format exist. */
  get hasPagedFormat(): boolean {
    return this.#hasPagedFormat;
  }

  /** Whether some entries are in the row format. */
  get hasRows(): boolean {
    return this.#boundary !== ROWS_END;
  }

  /** Begins the migration, unless it has begun. Call this in a transaction, before writing an entry that has no row format. */
  requirePages(): void {
    if (this.#hasPagedFormat) return;
    this.#isAsLoaded = false;
    createPageTables(this.#db.sql);
    writeMetadata(this.#db.sql, BOUNDARY, JSON.stringify(this.#boundary));
    this.#paged.load();
    this.#hasPagedFormat = true;
  }

  /** Moves the next entries from rows to pages, in one transaction. */
  migrateStep(entriesMax = STEP_ENTRIES): void {
    this.#checkOpen();
    if (!this.hasRows) return;
    const { sql } = this.#db;
    this.#isAsLoaded = false;
    this.#transact(() => {
      this.requirePages();
      this.#copyEntries(entriesMax);
      this.#paged.checkpoint();
      if (this.hasRows) return writeMetadata(sql, BOUNDARY, JSON.stringify(this.#boundary));
      removeMetadata(sql, BOUNDARY);
      dropRowTables(sql);
    });
  }

  #copyEntries(entriesMax: number): void {
    const freesRows = this.#db.sql.databaseSize > COPIED_BYTES_MAX;
    for (let [left, bytes] = [entriesMax, 0]; this.hasRows && left > 0 && bytes < STEP_BYTES;) {
      const rest = { from: this.#boundary, to: endOf(this.#boundary) };
      const entries = this.#rows.batch(rest, false, Math.min(left, LARGEST_BATCH));
      for (const [key, value] of entries) {
        this.#paged.set(key, value);
        if (freesRows && key[0] === VERSIONS) this.#rows.delete(key);
        bytes += key.length + value.length;
      }
      left -= entries.length;
      this.#boundary = entries.length === 0 ? rest.to : `${entries.at(-1)![0]}\0`;
    }
  }
}
