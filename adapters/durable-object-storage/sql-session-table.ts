/** Results of exactly-once commands in a SQLite table. Results and hashes are the same as in MemorySessionTable. */
import { assert } from "../../core/invariant.ts";
import {
  ONE_REQUEST,
  REQUESTS_MAX,
  REQUEST_MS_MAX,
  SESSIONS_MAX,
  SESSION_ALL_RESULTS_CHARS_MAX,
  SESSION_IDLE_MS_MAX,
  formatOutcome,
  isRequestSession,
  outcomeOf,
  sessionHash,
} from "../../core/store/sessions.ts";
import type { SessionTable, SessionRow } from "../../core/store/state-storage-port.ts";
import type { SqlDatabase, SqlValue } from "./sql-database.ts";
import type { CommandSession, Outcome } from "../../core/store/command.ts";

export interface SessionTotals {
  readonly count: number;
  readonly hash: number;
  /** Length of all stored results, in characters. */
  readonly chars: number;
  /** Position of the next row in the order of use. */
  readonly next: number;
  /** Rows before this position have no stored result. */
  readonly bare: number;
  /** Number of request-ID sessions. Absent if an earlier release has written the totals. */
  readonly requests?: number;
  /** Lower bound for the positions of request-ID sessions. */
  readonly requestsFrom?: number;
}

export const NO_SESSIONS: SessionTotals = { count: 0, hash: 0, chars: 0, next: 0, bare: 0, requests: 0 };

const COLUMNS = "client, place, sequence, used, revision, outcome";
const IS_REQUEST = `substr(client, 1, ${ONE_REQUEST.length}) = '${ONE_REQUEST}'`;

function rowOf({ client, sequence, used, revision, outcome }: Record<string, SqlValue>): SessionRow {
  const stored = outcome === null ? null : String(outcome);
  return { client: String(client), sequence: Number(sequence), usedAt: Number(used), revision: Number(revision), outcome: stored };
}

export class SqlSessionTable implements SessionTable {
  readonly #sql: SqlDatabase;
  readonly #charsMax: number;
  #count = 0;
  #hash = 0;
  #chars = 0;
  #next = 0;
  #bare = 0;
  #requests = 0;
  #requestsFrom = 0;

  /** @param charsMax see SESSION_ALL_RESULTS_CHARS_MAX */
  constructor(sql: SqlDatabase, charsMax = SESSION_ALL_RESULTS_CHARS_MAX) {
    this.#sql = sql;
    this.#charsMax = charsMax;
  }

  totals(): SessionTotals {
    return {
      count: this.#count,
      hash: this.#hash,
      chars: this.#chars,
      next: this.#next,
      bare: this.#bare,
      requests: this.#requests,
      requestsFrom: this.#requestsFrom,
    };
  }

  setTotals({ count, hash, chars, next, bare, requests, requestsFrom = 0 }: SessionTotals): void {
    this.#count = count;
    this.#hash = hash;
    this.#chars = chars;
    this.#next = next;
    this.#bare = bare;
    this.#requests = requests ?? this.#countRequests();
    this.#requestsFrom = requestsFrom;
  }

  #countRequests(): number {
    const query = `SELECT count(*) AS count FROM sessions WHERE client GLOB '${ONE_REQUEST}*'`;
    return Number(this.#sql.exec(query).toArray()[0]!["count"]);
  }

  get size(): number {
    return this.#count;
  }

  get hash(): number {
    return this.#hash;
  }

  rows(): Iterable<SessionRow> {
    return this.#sql.exec(`SELECT ${COLUMNS} FROM sessions ORDER BY place`).toArray().map(rowOf);
  }

  #row(client: string): SessionRow | undefined {
    const [row] = this.#sql.exec(`SELECT ${COLUMNS} FROM sessions WHERE client = ?`, client).toArray();
    return row === undefined ? undefined : rowOf(row);
  }

  repeated({ client, sequence }: CommandSession): Outcome | undefined {
    const row = this.#row(client);
    return row === undefined ? undefined : outcomeOf(row, sequence);
  }

  keep({ client, sequence }: CommandSession, outcome: Outcome, now: number, separatesRequests = false): void {
    this.#add({ client, sequence, usedAt: now, revision: outcome.revision, outcome: formatOutcome(outcome) });
    if (separatesRequests) this.#expireRequests(now);
    for (;;) {
      const counted = this.#count - (separatesRequests ? this.#requests : 0);
      const [oldest] = this.#sql.exec(`SELECT ${COLUMNS} FROM sessions ORDER BY place LIMIT 1`).toArray();
      if (oldest === undefined || (counted <= SESSIONS_MAX && Number(oldest["used"]) >= now - SESSION_IDLE_MS_MAX)) break;
      this.#remove(rowOf(oldest));
    }
    this.#dropOldResults();
  }

  #expireRequests(now: number): void {
    while (this.#requests > 0) {
      const query = `SELECT ${COLUMNS} FROM sessions WHERE place >= ? AND ${IS_REQUEST} ORDER BY place LIMIT 1`;
      const oldest = this.#sql.exec(query, this.#requestsFrom).toArray()[0]!;
      this.#requestsFrom = Number(oldest["place"]);
      if (this.#requests <= REQUESTS_MAX && Number(oldest["used"]) >= now - REQUEST_MS_MAX) return;
      this.#remove(rowOf(oldest));
    }
    this.#requestsFrom = this.#next;
  }

  delete(client: string): void {
    const row = this.#row(client);
    if (row !== undefined) this.#remove(row);
  }

  #dropOldResults(): void {
    while (this.#chars > this.#charsMax) {
      const [row] = this.#sql
        .exec("SELECT place, length(outcome) AS chars FROM sessions WHERE place >= ? ORDER BY place LIMIT 1", this.#bare)
        .toArray();
      this.#sql.exec("UPDATE sessions SET outcome = NULL WHERE place = ?", row!["place"]!);
      this.#chars -= Number(row!["chars"] ?? 0);
      this.#bare = Number(row!["place"]) + 1;
    }
  }

  /** Adds a row as the most recently used one. */
  #add(row: SessionRow): void {
    const old = this.#row(row.client);
    if (old !== undefined) this.#remove(old);
    const { client, sequence, usedAt, revision, outcome } = row;
    const query = `INSERT INTO sessions (${COLUMNS}) VALUES (?, ?, ?, ?, ?, ?)`;
    this.#sql.exec(query, client, this.#next++, sequence, usedAt, revision, outcome);
    this.#count++;
    if (isRequestSession(client)) this.#requests++;
    this.#chars += outcome?.length ?? 0;
    this.#hash = (this.#hash + sessionHash(row)) >>> 0;
  }

  #remove(row: SessionRow): void {
    this.#sql.exec("DELETE FROM sessions WHERE client = ?", row.client);
    this.#count--;
    if (isRequestSession(row.client)) this.#requests--;
    this.#chars -= row.outcome?.length ?? 0;
    this.#hash = (this.#hash - sessionHash(row)) >>> 0;
  }

  adopt(read: SessionTable): void {
    this.#sql.exec("DELETE FROM sessions");
    this.setTotals(NO_SESSIONS);
    for (const row of read.rows()) this.#add(row);
  }

  check(): void {
    let [count, hash, chars] = [0, 0, 0];
    for (const row of this.rows()) {
      count++;
      chars += row.outcome?.length ?? 0;
      hash = (hash + sessionHash(row)) >>> 0;
    }
    const expected = `${this.#count} sessions, ${this.#chars} characters of results and the hash ${this.#hash}`;
    const found = `${count} sessions, ${chars} characters of results and the hash ${hash}`;
    assert(expected === found, () => `there are ${found}, but the table has ${expected}`);
  }
}
