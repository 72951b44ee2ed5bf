/**
 * Exactly-once commands (dissertation §6.3). A client that did not get the response to a command sends it again with the same sequence
 * number, and gets the outcome of the first attempt. The store keeps the number and the outcome of each client's last command.
 *
 * Sessions must expire at the same point of the log on every member. This happens after an hour without use, by the store's clock, or when
 * there are too many sessions; the least recently used ones then go first.
 */
import {
  type ErrorCode,
  type ErrorDetails,
  QuorateError,
  errBadField,
  errKeyReused,
  errResultNotKept,
  errSequencePassed,
} from "../errors.ts";
import { assert, must, verify, InvariantError } from "../invariant.ts";
import type { Result, CommandSession, Outcome } from "./command.ts";
import { isLong, listsOf } from "./long-result.ts";
import { isSameContent } from "./same-content.ts";
import { finishHash, hashBytes, hashNumber } from "./mvcc/version.ts";
import type { SessionTable, SessionRow } from "./state-storage-port.ts";

/** Idle time after which a session expires, in milliseconds of the store's clock. */
export const SESSION_IDLE_MS_MAX = 3_600_000;
/** Maximum number of sessions. */
export const SESSIONS_MAX = 100_000;
/** Maximum length of a stored result as JSON. For a larger one, only the revision is kept. */
export const SESSION_RESULT_CHARS_MAX = 64 * 1024;

/**
 * Maximum length of all stored results together. Above it, the results of the least recently used sessions are dropped, and only their
 * revisions are kept.
 */
export const SESSION_ALL_RESULTS_CHARS_MAX = 64 * 1024 * 1024;

/**
 * Prefix of client names that are used for a single command. The sequence number is then a hash of the request: a different number means
 * that the same name is used for another request, which is refused.
 */
export const ONE_COMMAND = "once ";

/**
 * Prefix of client names that are request IDs, which clients send with nearly every write. They have separate limits, so that they do not
 * evict the idempotency keys of applications.
 */
export const ONE_REQUEST = "once request:";
/** Time after which the session of a request ID expires. */
export const REQUEST_MS_MAX = 600_000;
/** Maximum number of sessions of request IDs. */
export const REQUESTS_MAX = 50_000;

/** Whether a session stands for a request ID. */
export function isRequestSession(client: string): boolean {
  return client.startsWith(ONE_REQUEST);
}

/** Validates a session from a client. @throws QuorateError badField */
export function checkSession({ client, sequence }: CommandSession): void {
  if (!/^[\x20-\x7e]{1,64}$/.test(client))
    throw errBadField("session.client", "the client of a session must have 1 to 64 printable ASCII characters");
  if (!Number.isSafeInteger(sequence) || sequence < 1)
    throw errBadField("session.sequence", "the sequence number must be a positive integer");
}

/** An element of the linked list of sessions, in order of use. */
interface ListNode {
  row: SessionRow;
  older: ListNode | null;
  newer: ListNode | null;
}

/**
 * Keeps sessions in memory, in a linked list in order of use. A Map also keeps an order, but finding its first element takes a step for
 * every element deleted since the Map last grew, which would be every session used since then.
 */
export class MemorySessionTable implements SessionTable {
  #nodes = new Map<string, ListNode>();
  #oldest: ListNode | null = null;
  #newest: ListNode | null = null;
  /** The latest session whose result was dropped. No older session has a result either. */
  #lastWithoutResult: ListNode | null = null;
  /** Number of sessions of request IDs, and the oldest of them. */
  #requests = 0;
  #oldestRequest: ListNode | null = null;
  #chars = 0;
  readonly #charsMax: number;
  #hash = 0;

  /** @param charsMax see `SESSION_ALL_RESULTS_CHARS_MAX` */
  constructor(charsMax = SESSION_ALL_RESULTS_CHARS_MAX) {
    this.#charsMax = charsMax;
  }

  get size(): number {
    return this.#nodes.size;
  }

  /** Covers the sessions but not their order. O(1). */
  get hash(): number {
    return this.#hash;
  }

  /** Least recently used first. */
  *rows(): Generator<SessionRow, void, void> {
    for (let node = this.#oldest; node !== null; node = node.newer) yield node.row;
  }

  /**
   * Returns the stored outcome if the command was already executed; undefined if it is new.
   * @throws QuorateError sequencePassed, keyReused, resultNotKept
   */
  repeated({ client, sequence }: CommandSession): Outcome | undefined {
    const row = this.#nodes.get(client)?.row;
    return row === undefined ? undefined : outcomeOf(row, sequence);
  }

  /**
   * Stores the outcome of a command, and deletes expired sessions. Each session is deleted only once, so the average cost does not depend
   * on their number.
   * @param now the store's clock
   * @param separatesRequests see `SessionTable.keep`
   */
  keep({ client, sequence }: CommandSession, outcome: Outcome, now: number, separatesRequests = false): void {
    verify(() => {
      const [newest, known] = [this.#newest?.row, this.#nodes.get(client)?.row];
      assert(newest === undefined || newest.usedAt <= now, () => `a session is used at ${now}, after one at ${newest?.usedAt}`);
      assert(known === undefined || known.sequence < sequence, () => `command ${sequence} of a client is kept after ${known?.sequence}`);
    });
    this.add({ client, sequence, usedAt: now, revision: outcome.revision, outcome: formatOutcome(outcome) });
    if (separatesRequests) this.#expireRequests(now);
    const counted = (): number => this.#nodes.size - (separatesRequests ? this.#requests : 0);
    for (let node = this.#oldest; node !== null; node = node.newer) {
      if (counted() <= SESSIONS_MAX && node.row.usedAt >= now - SESSION_IDLE_MS_MAX) break;
      this.#unlink(node);
      this.#nodes.delete(node.row.client);
    }
    this.dropResults(this.#charsMax);
    assert(counted() <= SESSIONS_MAX, () => `there are ${this.#nodes.size} sessions`);
    assert(this.#newest?.row.client === client, () => `the command ${sequence} of ${client} was executed, and is forgotten at once`);
  }

  #expireRequests(now: number): void {
    while (this.#oldestRequest !== null && (this.#requests > REQUESTS_MAX || this.#oldestRequest.row.usedAt < now - REQUEST_MS_MAX)) {
      this.delete(this.#oldestRequest.row.client);
    }
  }

  /** Deletes a session, if it exists. */
  delete(client: string): void {
    const found = this.#nodes.get(client);
    if (found === undefined) return;
    this.#unlink(found);
    this.#nodes.delete(client);
  }

  /** Length of all results. */
  get chars(): number {
    return this.#chars;
  }

  /** Drops results above a limit. Each result is dropped only once, so the average cost does not depend on the number of sessions. */
  dropResults(charsMax: number): void {
    while (this.#chars > charsMax) {
      const next = this.#lastWithoutResult === null ? this.#oldest : this.#lastWithoutResult.newer;
      const node = must(next, () => `${this.#chars} characters of results are counted, but no session has any`);
      this.#chars -= node.row.outcome?.length ?? 0;
      node.row = { ...node.row, outcome: null };
      this.#lastWithoutResult = node;
    }
  }

  /** Adds a session as the most recently used one. */
  add(row: SessionRow): void {
    let node = this.#nodes.get(row.client);
    if (node === undefined) {
      node = { row, older: null, newer: null };
      this.#nodes.set(row.client, node);
    } else {
      this.#unlink(node);
      node.row = row;
    }
    node.older = this.#newest;
    node.newer = null;
    if (this.#newest === null) this.#oldest = node;
    else this.#newest.newer = node;
    if (isRequestSession(row.client)) {
      this.#requests++;
      this.#oldestRequest ??= node;
    }
    this.#newest = node;
    this.#chars += row.outcome?.length ?? 0;
    this.#hash = (this.#hash + sessionHash(row)) >>> 0;
  }

  #unlink(node: ListNode): void {
    const { row, older, newer } = node;
    const isLinked = (older === null ? this.#oldest : older.newer) === node && (newer === null ? this.#newest : newer.older) === node;
    assert(isLinked, () => `session ${row.client} is not where its neighbours have it`);
    if (isRequestSession(row.client)) this.#requests--;
    if (node === this.#oldestRequest) {
      // It only moves towards the newest, so each session is passed once.
      let next = newer;
      while (next !== null && !isRequestSession(next.row.client)) next = next.newer;
      this.#oldestRequest = next;
    }
    if (node === this.#lastWithoutResult) this.#lastWithoutResult = older;
    if (older === null) this.#oldest = newer;
    else older.newer = newer;
    if (newer === null) this.#newest = older;
    else newer.older = older;
    this.#chars -= row.outcome?.length ?? 0;
    assert(this.#chars >= 0, () => `the results of all sessions have ${this.#chars} characters`);
    this.#hash = (this.#hash - sessionHash(row)) >>> 0;
  }

  /** Takes over the content of another table, which must not be used afterwards. */
  adopt(other: SessionTable): void {
    if (!(other instanceof MemorySessionTable)) throw new InvariantError("snapshots are read into in-memory tables");
    this.#nodes = other.#nodes;
    this.#oldest = other.#oldest;
    this.#newest = other.#newest;
    this.#lastWithoutResult = other.#lastWithoutResult;
    this.#requests = other.#requests;
    this.#oldestRequest = other.#oldestRequest;
    this.#chars = other.#chars;
    this.#hash = other.#hash;
  }

  /** Recomputes all incremental values. O(n). @throws InvariantError */
  check(): void {
    let [count, hash, chars, usedAt] = [0, 0, 0, -Infinity];
    for (const row of this.rows()) {
      const { client, outcome } = row;
      chars += outcome?.length ?? 0;
      assert(this.#nodes.get(client)?.row === row, () => `session ${client} is in the list but not in the table`);
      assert(row.usedAt >= usedAt, () => `session ${client} is out of order`);
      usedAt = row.usedAt;
      hash = (hash + sessionHash(row)) >>> 0;
      count++;
    }
    assert(count === this.size, () => `the list has ${count} sessions, but the table has ${this.size}`);
    assert(chars === this.#chars, () => `the results have ${chars} characters, but the table has ${this.#chars}`);
    assert(hash === this.#hash, () => `the hash of the sessions is ${hash}, but the table has ${this.#hash}`);
    for (let node = this.#lastWithoutResult; node !== null; node = node.older) {
      const { client, outcome } = node.row;
      assert(outcome === null, () => `session ${client} has a result, but that of a later one was dropped`);
    }
  }
}

/**
 * Returns the stored outcome if the command was already executed; undefined if it is new.
 * @throws QuorateError sequencePassed, keyReused, resultNotKept
 */
export function outcomeOf(row: SessionRow, sequence: number): Outcome | undefined {
  if (row.client.startsWith(ONE_COMMAND) && row.sequence !== sequence) throw errKeyReused();
  if (row.sequence < sequence) return undefined;
  if (row.sequence > sequence) throw errSequencePassed(sequence, row.sequence);
  if (row.outcome === null) throw errResultNotKept(row.revision);
  return parseOutcome(row.outcome, row.revision);
}

/** Hash of a session without its outcome, which is a result of other hashed state. */
export function sessionHash({ client, sequence, usedAt, revision }: SessionRow): number {
  return finishHash(hashNumber(hashNumber(hashNumber(hashBytes(0x27d4eb2f, client), sequence), usedAt), revision));
}

interface StoredError {
  readonly error: { readonly code: ErrorCode; readonly reason: string; readonly message: string; readonly details: ErrorDetails };
}

/** Converts an outcome to JSON. Byte strings have one character per byte, which JSON preserves. @returns null if it exceeds the limit */
export function formatOutcome(outcome: Outcome): string | null {
  if (outcome.ok && isLong(listsOf(outcome.result))) return null; // always exceeds it
  const stored = outcome.ok ? { result: outcome.result } : ({ error: errorOf(outcome.error) } satisfies StoredError);
  // Estimate the size first. Reads in a transaction can repeat a large value many times without using more memory, but as text they could
  // exceed the maximum length of a string.
  if (leftAfter(SESSION_RESULT_CHARS_MAX, stored) < 0) return null;
  const text = JSON.stringify(stored);
  const isStored = (): boolean => isSameContent(parseOutcome(text, outcome.revision), outcome);
  verify(() => assert(!outcome.ok || isStored(), () => "a repeated command would get another result than the first time"));
  return text.length <= SESSION_RESULT_CHARS_MAX ? text : null;
}

function errorOf({ code, reason, message, details }: QuorateError): StoredError["error"] {
  return { code, reason, message, details };
}

/**
 * Subtracts a lower bound for the length of the value's JSON from `chars`: it ignores escape sequences and property names. A negative
 * result therefore proves that the text is too long. Stops as soon as the result is negative, so large values take no longer.
 */
function leftAfter(chars: number, value: unknown): number {
  if (typeof value === "string") return chars - value.length - 2;
  if (typeof value !== "object" || value === null) return chars - 1;
  let left = chars - 2;
  for (const one of Array.isArray(value) ? (value as readonly unknown[]) : Object.values(value)) {
    if (left < 0) break;
    if (one !== undefined) left = leftAfter(left, one);
  }
  return left;
}

function parseOutcome(text: string, revision: number): Outcome {
  const stored = JSON.parse(text) as { result: Result } | StoredError;
  if ("result" in stored) return { ok: true, revision, result: stored.result };
  const { code, reason, message, details } = stored.error;
  return { ok: false, revision, error: new QuorateError(code, reason, message, details) };
}
