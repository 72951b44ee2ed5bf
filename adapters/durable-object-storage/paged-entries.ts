/**
 * The paged format. The platform bills rows by count and not by size, so a commit writes all its changes as one row of the journal, and
 * keeps them in memory, where reads merge them with the pages. When the journal is full, a checkpoint writes each changed page once.
 * Entries that were added and deleted in between, such as a released lock, never reach a page.
 *
 * Invariant: after `commit`, the changes in memory are what replaying the journal gives. After any error, call `load`.
 */
import { type Bytes, standalone } from "../../core/bytes/bytes.ts";
import { type Entry, type SortedEntries, type Span, joinStrings, lowerBound, splitStrings } from "./entries.ts";
import { Journal } from "./journal.ts";
import { type Page, Pages } from "./pages.ts";
import type { SqlTransactions } from "./sql-database.ts";

/** Sizes that can change without changing the format. */
export interface PagingLimits {
  /** Commits between checkpoints. More of them write fewer pages, but waking up reads more rows. */
  readonly journalSlots: number;
  /** Size above which a page is split. Larger pages mean fewer rows, but more bytes to read for one key. */
  readonly pageBytes: number;
  /** Memory for changes, above which a checkpoint is made even within a transaction. */
  readonly changedBytesMax: number;
}

export const PAGING_LIMITS: PagingLimits = { journalSlots: 512, pageBytes: 32 * 1024, changedBytesMax: 4 * 1024 * 1024 };

/** Memory of a change, besides its key and value. */
const CHANGE_BYTES = 200;

/** How an entry differs from its page. These characters are stored in the journal. */
const [ADDED, REPLACED, DELETED, UNCHANGED] = ["+", "=", "-", "0"];

interface Change {
  readonly kind: string;
  readonly value: string;
}

const NO_CHANGE: Change = { kind: UNCHANGED, value: "" };

const memoryOf = (key: string, change: Change | undefined): number =>
  change === undefined ? 0 : key.length + change.value.length + CHANGE_BYTES;

export class PagedEntries implements SortedEntries {
  readonly #db: SqlTransactions;
  readonly #limits: PagingLimits;
  readonly #pages: Pages;
  readonly #journal: Journal;
  /** The changes since the last checkpoint, and their keys in order. */
  readonly #changes = new Map<string, Change>();
  #keys: string[] = [];
  #changedBytes = 0;
  /** Keys that have changed since the last commit. */
  readonly #uncommitted = new Set<string>();

  constructor(db: SqlTransactions, limits: PagingLimits) {
    this.#db = db;
    this.#limits = limits;
    this.#pages = new Pages(db.sql, limits.pageBytes);
    this.#journal = new Journal(db.sql, limits.journalSlots);
  }

  /** Discards everything in memory, and replays the journal. Reads no page. */
  load(): void {
    this.#forget();
    for (const record of this.#journal.load()) {
      const strings = splitStrings(record);
      for (let at = 0; at < strings.length; at += 2) {
        const [key, change] = [strings[at]!, strings[at + 1]!];
        if (change === UNCHANGED) this.#changes.delete(key);
        else this.#changes.set(key, { kind: change[0]!, value: change.slice(1) });
      }
    }
    this.#keys = [...this.#changes.keys()].sort();
    for (const [key, change] of this.#changes) this.#changedBytes += memoryOf(key, change);
  }

  #forget(): void {
    this.#pages.forget();
    this.#changes.clear();
    this.#uncommitted.clear();
    this.#keys = [];
    this.#changedBytes = 0;
  }

  get(key: string): string | undefined {
    const change = this.#changes.get(key);
    if (change === undefined) return this.#inPage(key);
    return change.kind === DELETED ? undefined : change.value;
  }

  #inPage(key: string): string | undefined {
    const { keys, values } = this.#pages.at(key);
    const at = lowerBound(keys, key);
    return keys[at] === key ? values[at] : undefined;
  }

  #isInPage(key: string): boolean {
    const change = this.#changes.get(key);
    return change === undefined ? this.#inPage(key) !== undefined : change.kind !== ADDED;
  }

  set(key: string, value: string): void {
    this.#change(key, { kind: this.#isInPage(key) ? REPLACED : ADDED, value });
  }

  delete(key: string): void {
    this.#change(key, this.#isInPage(key) ? { kind: DELETED, value: "" } : undefined);
  }

  #change(sharedKey: string, change: Change | undefined): void {
    const old = this.#changes.get(sharedKey);
    if (old === undefined && change === undefined) return;
    const key = standalone(sharedKey as Bytes); // a part of a page would keep the whole page in memory
    if (change === undefined) {
      this.#changes.delete(key);
      this.#keys.splice(lowerBound(this.#keys, key), 1);
    } else {
      this.#changes.set(key, change);
      if (old === undefined) this.#keys.splice(lowerBound(this.#keys, key), 0, key);
    }
    this.#uncommitted.add(key);
    this.#changedBytes += memoryOf(key, change) - memoryOf(key, old);
    if (this.#changedBytes > this.#limits.changedBytesMax) this.checkpoint();
  }

  batch(span: Span, reverse: boolean, limit: number): Entry[] {
    for (let { from, to } = span; from < to;) {
      const page = reverse ? this.#pages.below(to) : this.#pages.at(from);
      const part = { from: page.from > from ? page.from : from, to: page.to < to ? page.to : to };
      const entries = this.#merged(page, part, reverse, limit);
      if (entries.length > 0) return entries;
      if (reverse) to = part.from;
      else from = part.to;
    }
    return [];
  }

  /** The entries of a span within a page, with the changes applied. */
  #merged({ keys, values }: Page, { from, to }: Span, reverse: boolean, limit: number): Entry[] {
    const step = reverse ? -1 : 1;
    const ends = (sorted: readonly string[]): [first: number, end: number] => {
      const [low, high] = [lowerBound(sorted, from), lowerBound(sorted, to)];
      return reverse ? [high - 1, low - 1] : [low, high];
    };
    const [[firstStored, storedEnd], [firstChanged, changedEnd]] = [ends(keys), ends(this.#keys)];
    let [stored, changed] = [firstStored, firstChanged];
    const entries: Entry[] = [];
    while (entries.length < limit && (stored !== storedEnd || changed !== changedEnd)) {
      const storedKey = stored === storedEnd ? undefined : keys[stored];
      const changedKey = changed === changedEnd ? undefined : this.#keys[changed];
      if (changedKey === undefined || (storedKey !== undefined && (reverse ? storedKey > changedKey : storedKey < changedKey))) {
        entries.push([storedKey!, values[stored]!]);
        stored += step;
        continue;
      }
      const { kind, value } = this.#changes.get(changedKey)!;
      if (kind !== DELETED) entries.push([changedKey, value]);
      if (kind !== ADDED) stored += step;
      changed += step;
    }
    return entries;
  }

  count(span: Span): number {
    let count = this.#pages.count(span);
    for (let at = lowerBound(this.#keys, span.from), end = lowerBound(this.#keys, span.to); at < end; at++) {
      const { kind } = this.#changes.get(this.#keys[at]!)!;
      if (kind !== REPLACED) count += kind === ADDED ? 1 : -1;
    }
    return count;
  }

  /** Stores the changes since the last commit. */
  commit(): void {
    if (this.#uncommitted.size === 0) return;
    const strings: string[] = [];
    for (const key of this.#uncommitted) {
      const { kind, value } = this.#changes.get(key) ?? NO_CHANGE;
      strings.push(key, kind + value);
    }
    if (this.#journal.append(joinStrings(strings))) this.#uncommitted.clear();
    else this.checkpoint();
  }

  /** Number of commits that `load` has to replay. */
  get journalLength(): number {
    return this.#journal.length;
  }

  /** Writes all changes to their pages, and empties the journal. */
  checkpoint(): void {
    try {
      this.#db.transactionSync(() => {
        for (let at = 0; at < this.#keys.length;) {
          const page = this.#pages.at(this.#keys[at]!);
          this.#pages.replace(page, this.#merged(page, page, false, Infinity));
          at = lowerBound(this.#keys, page.to);
        }
        this.#journal.restart();
      });
    } finally {
      this.#pages.forget();
    }
    this.#forget();
  }
}
