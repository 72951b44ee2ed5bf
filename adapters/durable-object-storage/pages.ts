/**
 * Sorted entries in pages of about 32 KiB, one page per row. A page holds the keys from its `start` up to the start of the next one, so
 * SQLite's index finds it with one seek. Recently used pages are cached.
 */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { END_KEY, type Entry, FIRST_KEY, LENGTH_BYTES, type Span, joinStrings, lowerBound, splitStrings } from "./entries.ts";
import { blob, bytesOf } from "./blobs.ts";
import { PageCache } from "./page-cache.ts";
import { ROW_BYTES_MAX, ROW_CHUNK_BYTES, type SqlDatabase } from "./sql-database.ts";

/** Memory of a decoded entry, besides its content. */
const CACHED_ENTRY_BYTES = 80;
/** The longest `start` that fits into a row. Keys with a longer common prefix stay in one page. */
const START_BYTES_MAX = ROW_BYTES_MAX + 50_000;

export interface Page extends Span {
  readonly id: number;
  readonly keys: readonly string[];
  readonly values: readonly string[];
  /** Whether the content continues in `page_tails`. */
  readonly hasTail: boolean;
  readonly memoryBytes: number;
}

const sizeOf = ([key, value]: Entry): number => key.length + value.length + 2 * LENGTH_BYTES;

export class Pages {
  readonly #sql: SqlDatabase;
  readonly #pageBytes: number;
  readonly #cache = new PageCache<Page>();

  /** @param pageBytes size above which a page is split */
  constructor(sql: SqlDatabase, pageBytes: number) {
    this.#sql = sql;
    this.#pageBytes = pageBytes;
  }

  /** The page to which a key belongs. */
  at(key: string): Page {
    return this.#cache.at(key) ?? this.#load("<=", key);
  }

  /** The page to which the keys just below `key` belong. */
  below(key: string): Page {
    return this.#cache.below(key) ?? this.#load("<", key);
  }

  #load(operator: "<" | "<=", key: string): Page {
    const query = `SELECT id, start, bytes, body, (SELECT min(start) FROM pages n WHERE n.start > p.start) AS next
      FROM pages p WHERE start ${operator} ? ORDER BY start DESC LIMIT 1`;
    const { id, start, bytes, body, next } = this.#sql.exec(query, blob(key.slice(0, START_BYTES_MAX + 1) as Bytes)).toArray()[0]!;
    let content: string = bytesOf(body);
    const hasTail = content.length < Number(bytes);
    const tail = hasTail ? this.#sql.exec("SELECT body FROM page_tails WHERE page = ? ORDER BY piece", id!).toArray() : [];
    for (const row of tail) content += bytesOf(row["body"]);
    const [keys, values]: [string[], string[]] = [[], []];
    splitStrings(content).forEach((string, at) => (at % 2 === 0 ? keys : values).push(string));
    const [from, to] = [bytesOf(start), next === null ? END_KEY : bytesOf(next)];
    const memoryBytes = from.length + to.length + content.length + (keys.length + 1) * CACHED_ENTRY_BYTES;
    return this.#cache.add({ id: Number(id), from, to, keys, values, hasTail, memoryBytes });
  }

  /** Counts the entries of a non-empty span. Loads only its first and last page. */
  count({ from, to }: Span): number {
    const [first, last] = [this.at(from), this.below(to)];
    const edges = lowerBound(last.keys, to) - lowerBound(first.keys, from);
    if (first.id === last.id) return edges;
    if (first.to === last.from) return edges + first.keys.length;
    const query = "SELECT total(entries) AS entries FROM pages WHERE start >= ? AND start < ?";
    const [row] = this.#sql.exec(query, blob(first.from as Bytes), blob(last.from as Bytes)).toArray();
    return edges + Number(row!["entries"]);
  }

  /** Replaces the content of a page, and splits or removes it as needed. Only later keys can be read until `forget` is called. */
  replace(page: Page, entries: readonly Entry[]): void {
    if (page.hasTail) this.#sql.exec("DELETE FROM page_tails WHERE page = ?", page.id);
    if (entries.length === 0 && page.from !== FIRST_KEY) return void this.#sql.exec("DELETE FROM pages WHERE id = ?", page.id);
    const total = entries.reduce((sum, entry) => sum + sizeOf(entry), 0);
    const evenBytes = total / Math.ceil(total / this.#pageBytes);
    let [start, first, bytes] = [page.from, 0, 0];
    for (const [at, entry] of entries.entries()) {
      const isFull = at > first && (bytes >= evenBytes || bytes + sizeOf(entry) > this.#pageBytes);
      const next = isFull ? separator(entries[at - 1]![0], entry[0]) : undefined;
      if (next !== undefined && next.length <= START_BYTES_MAX) {
        this.#write(first === 0 ? page.id : null, start, entries.slice(first, at));
        [start, first, bytes] = [next, at, 0];
      }
      bytes += sizeOf(entry);
    }
    this.#write(first === 0 ? page.id : null, start, entries.slice(first));
  }

  /** @param known the ID of an existing page; null for a new one */
  #write(known: number | null, start: string, entries: readonly Entry[]): void {
    const content = joinStrings(entries.flat());
    const fitting = Math.max(0, ROW_BYTES_MAX - start.length);
    const columns = [entries.length, content.length, blob(content.slice(0, fitting) as Bytes)];
    let id = known;
    if (id === null) {
      const query = "INSERT INTO pages (entries, bytes, body, start) VALUES (?, ?, ?, ?) RETURNING id";
      id = Number(this.#sql.exec(query, ...columns, blob(start as Bytes)).toArray()[0]!["id"]);
    } else this.#sql.exec("UPDATE pages SET entries = ?, bytes = ?, body = ? WHERE id = ?", ...columns, id);
    for (let at = fitting, piece = 0; at < content.length; at += ROW_CHUNK_BYTES, piece++) {
      const part = blob(content.slice(at, at + ROW_CHUNK_BYTES) as Bytes);
      this.#sql.exec("INSERT INTO page_tails (page, piece, body) VALUES (?, ?, ?)", id, piece, part);
    }
  }

  /** Empties the cache. */
  forget(): void {
    this.#cache.clear();
  }
}

/** The shortest prefix of `key` that is above the lower key `previous`. */
function separator(previous: string, key: string): string {
  let same = 0;
  while (previous.charCodeAt(same) === key.charCodeAt(same)) same++;
  return key.slice(0, same + 1);
}
