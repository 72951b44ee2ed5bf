/** Results of exactly-once commands in the tables of a Durable Object. Results and hashes are the same as in MemorySessionTable. */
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
import type { CommandSession, Outcome } from "../../core/store/command.ts";
import { CLIENTS, type Entry, SESSIONS, type Span, endOf, numberAt, pack, sortable, wholeSection } from "./entries.ts";
import type { Tables } from "./tables.ts";

export interface SessionTotals {
  readonly count: number;
  readonly hash: number;
  /** Length of all stored results, in characters. */
  readonly chars: number;
  /** Position of the next row in the order of use. */
  readonly next: number;
  /** Rows before this position have no stored result. */
  readonly bare: number;
  /** Number of request-ID sessions. Absent if a release before 0.3 has written the totals. */
  readonly requests?: number;
  /** Lower bound for the positions of request-ID sessions. */
  readonly requestsFrom?: number;
}

export const NO_SESSIONS: SessionTotals = { count: 0, hash: 0, chars: 0, next: 0, bare: 0, requests: 0 };

/** A session with its position in the order of use. */
interface Placed {
  readonly place: number;
  readonly row: SessionRow;
}

function decode([key, value]: Entry): Placed {
  const [client, sequence, usedAt, revision, outcome] = JSON.parse(value) as [string, number, number, number, string | null];
  return { place: numberAt(key, 1), row: { client, sequence, usedAt, revision, outcome } };
}

const keyOf = (place: number): string => SESSIONS + sortable(place);
const since = (place: number): Span => ({ from: keyOf(place), to: endOf(SESSIONS) });

export class SqlSessionTable implements SessionTable {
  readonly #tables: Tables;
  readonly #charsMax: number;
  #count = 0;
  #hash = 0;
  #chars = 0;
  #next = 0;
  #bare = 0;
  #requests = 0;
  #requestsFrom = 0;

  /** @param charsMax see SESSION_ALL_RESULTS_CHARS_MAX */
  constructor(tables: Tables, charsMax = SESSION_ALL_RESULTS_CHARS_MAX) {
    this.#tables = tables;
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
    const from = CLIENTS + ONE_REQUEST;
    return this.#tables.count({ from, to: `${from}\x7f` }); // clients are printable ASCII
  }

  get size(): number {
    return this.#count;
  }

  get hash(): number {
    return this.#hash;
  }

  *rows(): Iterable<SessionRow> {
    for (const entry of this.#tables.scan(since(0))) yield decode(entry).row;
  }

  #find(client: string): Placed | undefined {
    const place = this.#tables.get(CLIENTS + client);
    if (place === undefined) return undefined;
    const key = keyOf(Number(place));
    return decode([key, this.#tables.get(key)!]);
  }

  /** The least recently used session from a position on. */
  #oldest(place: number): Placed | undefined {
    const entry = this.#tables.first(since(place));
    return entry && decode(entry);
  }

  repeated({ client, sequence }: CommandSession): Outcome | undefined {
    const found = this.#find(client);
    return found && outcomeOf(found.row, sequence);
  }

  keep({ client, sequence }: CommandSession, outcome: Outcome, now: number, separatesRequests = false): void {
    this.#add({ client, sequence, usedAt: now, revision: outcome.revision, outcome: formatOutcome(outcome) });
    if (separatesRequests) this.#expireRequests(now);
    for (let oldest = this.#oldest(0); oldest !== undefined; oldest = this.#oldest(oldest.place)) {
      const counted = this.#count - (separatesRequests ? this.#requests : 0);
      if (counted <= SESSIONS_MAX && oldest.row.usedAt >= now - SESSION_IDLE_MS_MAX) break;
      this.#remove(oldest);
    }
    this.#dropOldResults();
  }

  #expireRequests(now: number): void {
    while (this.#requests > 0) {
      const oldest = this.#oldest(this.#requestsFrom)!;
      const isRequest = isRequestSession(oldest.row.client);
      if (isRequest && this.#requests <= REQUESTS_MAX && oldest.row.usedAt >= now - REQUEST_MS_MAX) return;
      if (isRequest) this.#remove(oldest);
      this.#requestsFrom = oldest.place + 1;
    }
    this.#requestsFrom = this.#next;
  }

  delete(client: string): void {
    const found = this.#find(client);
    if (found !== undefined) this.#remove(found);
  }

  #dropOldResults(): void {
    while (this.#chars > this.#charsMax) {
      const { place, row } = this.#oldest(this.#bare)!;
      this.#write({ place, row: { ...row, outcome: null } });
      this.#chars -= row.outcome?.length ?? 0;
      this.#bare = place + 1;
    }
  }

  #write({ place, row: { client, sequence, usedAt, revision, outcome } }: Placed): void {
    this.#tables.set(keyOf(place), pack([client, sequence, usedAt, revision, outcome]));
  }

  /** Adds a row as the most recently used one. */
  #add(row: SessionRow): void {
    const { client, outcome } = row;
    this.delete(client);
    const place = this.#next++;
    this.#tables.set(CLIENTS + client, String(place));
    this.#write({ place, row });
    this.#count++;
    if (isRequestSession(client)) this.#requests++;
    this.#chars += outcome?.length ?? 0;
    this.#hash = (this.#hash + sessionHash(row)) >>> 0;
  }

  #remove({ place, row }: Placed): void {
    this.#tables.delete(CLIENTS + row.client);
    this.#tables.delete(keyOf(place));
    this.#count--;
    if (isRequestSession(row.client)) this.#requests--;
    this.#chars -= row.outcome?.length ?? 0;
    this.#hash = (this.#hash - sessionHash(row)) >>> 0;
  }

  adopt(read: SessionTable): void {
    for (const section of [CLIENTS, SESSIONS]) this.#tables.clear(wholeSection(section));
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
    const clients = this.#tables.count(wholeSection(CLIENTS));
    assert(clients === count, () => `there are ${count} sessions, but ${clients} clients are listed`);
  }
}
