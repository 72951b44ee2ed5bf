/**
 * Read-write locks: many readers or one writer, in arrival order. A reader waits for the writers ahead of it, and a writer for all entries
 * ahead of it. Readers behind a waiting writer wait too, which prevents starvation.
 *
 * Keys: `/quorate/rw/<name>/q/<number>r` and `…w`. The number is the fencing token. A reader cannot upgrade to a writer: two readers that
 * tried would deadlock.
 */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { errConflict, errHeld, isReason } from "../../errors.ts";
import type { KeyRange, KeyValue, LeaseId } from "../../store/command.ts";
import type { ReadOptions, RecipeContext } from "../client-port.ts";
import { Hold, type WaitQueueEntry, ownKey } from "../session/hold.ts";
import { prefixOf, revisionAt } from "../names.ts";
import { type Numbered, type NumberedKeys, findNumbered, joinNumbered, numberedWaitQueue } from "./numbered-wait-queue.ts";
import type { GrantRule } from "./queue-load.ts";
import { commit, readKeys } from "../retry.ts";
import { createdAt, deleteOp, foundAt, keysUnder, oneKey, putOp, rangeOp, readOf, recordOps, txnOf } from "../requests.ts";
import { converted, inSlices } from "../../flow/steps.ts";
import { ownerValue, ownerDetailsIn } from "../stored.ts";
import {
  type Entered,
  type LeaveOptions,
  type WaitQueue,
  type OwnedEntry,
  type OwnedAcquireOptions,
  type Queued,
  type Ticket,
  type WaitOptions,
  leaveWaitQueue,
  entryGone,
  acquireOrQueue,
  resumeAcquisition,
  acquireOrLeave,
  untilNothingAhead,
} from "./acquisition.ts";
import { withJson } from "../with-json.ts";
import { refuseOptions, refuseUnknown } from "../unknown-options.ts";

const KIND = "rw";
const READ = "r" as Bytes;
const WRITE = "w" as Bytes;

export type RwMode = "read" | "write";

export type RwOptions = OwnedAcquireOptions;

/** A holder or a waiter of a read-write lock. */
export interface RwEntry extends OwnedEntry {
  /** Whether it is for reading or for writing. */
  mode: RwMode;
}

/** The holders of a read-write lock, and its wait queue. */
export interface RwState {
  /** One writer, or any number of readers. */
  holders: readonly RwEntry[];
  /** Waiting clients, in order. */
  line: readonly RwEntry[];
  /** Revision of the store as of which this is correct. */
  revision: number;
}

/** A position in the wait queue of a read-write lock, valid as long as its session is renewed. */
export interface RwTicket extends Ticket {
  /** Whether it is for reading or for writing. */
  mode: RwMode;
}

/** A lock that is held for reading. */
export class ReadHold extends Hold {
  /** Always `read`. */
  readonly mode: RwMode = "read";
}

/** A lock that is held for writing. */
export class WriteHold extends Hold {
  /** Always `write`. */
  readonly mode: RwMode = "write";
  readonly #entry: WaitQueueEntry;
  readonly #toReader: typeof toReader;

  /** @internal @param change downgrades the entry to a reader's */
  constructor(context: RecipeContext, entry: WaitQueueEntry, fence: number, change: typeof toReader) {
    super(context, entry, fence);
    this.#entry = entry;
    this.#toReader = change;
  }

  /**
   * Continues as a reader, with the same fencing token. No other client can write in between. This hold then ends.
   * @throws QuorateError `sessionLost`
   */
  async downgrade(): Promise<ReadHold> {
    refuseOptions("hold.downgrade", arguments[0]);
    this.unwatch(); // its key is about to be replaced
    const entry = await this.#toReader(this.context, this.#entry);
    const reader = new ReadHold(this.context, entry, Number(this.fence));
    this.handOver(); // afterwards, so that the session is never idle
    return reader;
  }
}

/**
 * Waits for a lock and acquires it for reading. Another call with the same `id` or session returns the same hold.
 * @throws QuorateError `held` on timeout; `conflict` if the session holds the lock for writing; `sessionLost`, `badField`
 */
export async function acquireRead(context: RecipeContext, name: string, options: RwOptions = {}): Promise<ReadHold> {
  const entry = await acquire(context, name, "read", options);
  return new ReadHold(context, entry, numberIn(keysOf(name), entry));
}

/** Waits for a lock and acquires it for writing. Otherwise the same as `acquireRead`. */
export async function acquireWrite(context: RecipeContext, name: string, options: RwOptions = {}): Promise<WriteHold> {
  const entry = await acquire(context, name, "write", options);
  return new WriteHold(context, entry, numberIn(keysOf(name), entry), toReader);
}

async function acquire(context: RecipeContext, name: string, mode: RwMode, options: RwOptions): Promise<WaitQueueEntry> {
  const entry = await acquireOrLeave(context, waitQueueOf(context, name, mode, options), options);
  if (entry === null) throw errHeld(`the lock ${JSON.stringify(name)}`);
  return entry;
}

/** Like `acquireRead` and `acquireWrite`, but returns a ticket on timeout. The client stays queued as long as its session is renewed. */
export async function queueForRw(
  context: RecipeContext,
  name: string,
  mode: RwMode,
  options: RwOptions = {},
): Promise<ReadHold | WriteHold | RwTicket> {
  return holdOr(context, name, await acquireOrQueue(context, waitQueueOf(context, name, mode, options), options));
}

/**
 * Resumes a hold or a ticket by its lease, and renews it. A ticket continues to wait.
 * @throws QuorateError `sessionLost` if it no longer exists
 */
export async function resumeRw(
  context: RecipeContext,
  name: string,
  lease: LeaseId,
  options: WaitOptions = {},
): Promise<ReadHold | WriteHold | RwTicket> {
  return holdOr(context, name, await resumeAcquisition(context, waitQueueOf(context, name), lease, options));
}

/**
 * Turns the writer with this lease into a reader. @throws QuorateError `conflict` if it does not hold the lock for writing; `sessionLost`
 */
export async function downgradeRw(context: RecipeContext, name: string, lease: LeaseId): Promise<ReadHold> {
  const held = await resumeRw(context, name, lease, { wait: 0 });
  if (held instanceof ReadHold) return held;
  if (!(held instanceof WriteHold)) throw errConflict(`${lease} does not hold ${JSON.stringify(name)} for writing`, { lease });
  try {
    return await held.downgrade();
  } catch (error) {
    held.session.detach(); // the caller gets no hold to release
    if (!isReason(error, "staleHolder")) throw error;
    // A concurrent delivery of the same request may have replaced the key that guards this one.
    const now = await resumeRw(context, name, lease, { wait: 0 });
    if (now instanceof ReadHold) return now;
    if (now instanceof WriteHold) now.session.detach();
    throw error;
  }
}

/** Releases a lock or leaves its wait queue, given only the lease, which is revoked unless it has other keys. Idempotent. */
export function releaseRw(context: RecipeContext, name: string, lease: LeaseId, options?: LeaveOptions): Promise<void> {
  return leaveWaitQueue(context, waitQueueOf(context, name), lease, options);
}

/** Reads who holds a lock, and who waits for it. */
export async function rwState(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<RwState> {
  refuseUnknown("rwState", options, ["signal", "serializable", "minRevision"]);
  const layout = keysOf(name);
  const { kvs, revision } = await readKeys(context, readOf(keysUnder(layout.entryPrefix)), options);
  const entries = await inSlices(
    context.host,
    kvs.length,
    converted(kvs, (kv) => entryIn(layout, kv)),
  );
  const firstWriter = entries.findIndex(({ mode }) => mode === "write");
  const holding = firstWriter < 0 ? entries.length : Math.max(firstWriter, 1);
  return { holders: entries.slice(0, holding), line: entries.slice(holding), revision };
}

/** @param mode for a session that is not queued yet */
function waitQueueOf(
  context: RecipeContext,
  name: string,
  mode: RwMode = "read",
  { owner }: RwOptions = {},
): WaitQueue<Pick<RwTicket, "mode">> {
  const layout = keysOf(name);
  const suffix = mode === "read" ? READ : WRITE;
  return {
    ...numberedWaitQueue(context, layout),
    join: async (session, ownSession) => {
      const joining = {
        ...layout,
        session,
        ownSession,
        suffix,
        value: ownerValue(context, { owner }),
        want: suffix,
        counts: mode === "write",
      };
      const joined = await joinNumbered(context, joining);
      if (joined === null) throw entryGone(session, ownSession);
      return enteredAt(context, layout, joined);
    },
    blockedWhile: async ({ key }) => {
      const reads = key.endsWith(READ);
      const { kvs } = await readKeys(
        context,
        readOf({ key: layout.entryPrefix, end: key }, { keysOnly: true, limit: reads ? 0 : 1, skipCount: true }),
      );
      const first = kvs.find((kv) => !reads || kv.key.endsWith(WRITE));
      return first === undefined ? [] : [createdAt(first.key, first.createRevision)];
    },
    find: async (session, signal) => enteredAt(context, layout, await findNumbered(context, layout, session, signal)),
  };
}

const weightOf = ({ key }: KeyValue): number => Number(key.endsWith(WRITE));
const NO_WRITER: GrantRule = { weightOf, allows: (writers) => writers === 0 };
const ALONE: GrantRule = { weightOf, allows: (_, count) => count <= 1 };

async function enteredAt(
  context: RecipeContext,
  { entryPrefix }: NumberedKeys,
  { entry, isAllowedBy }: Numbered,
): Promise<Entered<Pick<RwTicket, "mode">>> {
  const { key } = entry;
  const reads = key.endsWith(READ);
  const before: KeyRange = { key: entryPrefix, end: key };
  const obstacle = (seen: readonly KeyValue[]) => seen.findLast((kv) => !reads || kv.key.endsWith(WRITE));
  const granted = await isAllowedBy(reads ? NO_WRITER : ALONE);
  const ahead = rangeOp(before, reads ? { keysOnly: true } : { keysOnly: true, sortOrder: "descend", limit: 1, skipCount: true });
  const untilGranted = (signal: AbortSignal): Promise<void> => untilNothingAhead(context, entry, ahead, obstacle, signal);
  return { entry, granted, untilGranted, more: { mode: reads ? "read" : "write" } };
}

/** Downgrades a writer's entry to a reader's. An API request is recorded with the note `<TTL> <new key>`. @throws QuorateError `sessionLost` */
export async function toReader(context: RecipeContext, entry: WaitQueueEntry): Promise<WaitQueueEntry> {
  const { session, key, created, beside } = entry;
  session.check();
  const reader = (key.slice(0, -1) + READ) as Bytes;
  const value = (await ownKey(context, key, session.signal))?.value ?? ownerValue(context, {});
  const puts = [deleteOp(oneKey(key)), putOp(reader, value, session.id), ...beside.map((one) => putOp(one, READ, session.id))];
  const read = rangeOp(oneKey(reader));
  const request = txnOf(
    [createdAt(key, created)],
    [...puts, read, ...recordOps(context, ascii(`${session.ttlSeconds} ${reader}`))],
    [read],
  );
  const { signal } = session;
  const result = await commit(context, request, { signal });
  const [own] = foundAt(result, result.succeeded ? puts.length : 0);
  if (own?.lease !== session.id) throw entryGone(session, entry.ownSession);
  return { ...entry, key: reader, created: own.createRevision };
}

function holdOr(context: RecipeContext, name: string, found: Queued<Pick<RwTicket, "mode">>): ReadHold | WriteHold | RwTicket {
  if (!("entry" in found)) return found;
  const { entry } = found;
  const number = numberIn(keysOf(name), entry);
  return entry.key.endsWith(READ) ? new ReadHold(context, entry, number) : new WriteHold(context, entry, number, toReader);
}

function entryIn(layout: NumberedKeys, kv: KeyValue): RwEntry {
  const { key, lease } = kv;
  const mode = key.endsWith(READ) ? "read" : "write";
  return withJson({ mode, lease, key, fence: BigInt(numberIn(layout, kv)), owner: ownerDetailsIn(kv).owner });
}

function numberIn({ entryPrefix }: NumberedKeys, { key }: { readonly key: Bytes }): number {
  return revisionAt(key, entryPrefix.length);
}

function keysOf(name: string): NumberedKeys {
  const prefix = prefixOf(KIND, name);
  return { prefix, entryPrefix: ascii(`${prefix}q/`) };
}
