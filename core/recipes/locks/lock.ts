/**
 * Locks: one holder at a time, in the order of arrival. The keys are those of etcd's `concurrency` package, so that `etcdctl lock
 * /quorate/locks/<name>`, a Go `concurrency.Mutex` and this client exclude each other.
 *
 * The holder is the client whose key was created first. That revision is its fencing token.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { errHeld } from "../../errors.ts";
import type { KeyValue, LeaseId } from "../../store/command.ts";
import type { ReadOptions, RecipeContext } from "../client-port.ts";
import { Hold } from "../session/hold.ts";
import { FIRST, firstOp, joinIfEmpty, leaseWaitQueue } from "./wait-queue.ts";
import { prefixOf } from "../names.ts";
import { commit, readKeys } from "../retry.ts";
import { createdAt, deleteOp, foundAt, keysUnder, oneKey, readOf, recordOps, txnOf } from "../requests.ts";
import { converted, inSlices } from "../../flow/steps.ts";
import { ownerValue, ownerDetailsIn } from "../stored.ts";
import {
  type LeaveOptions,
  type WaitQueue,
  type OwnedEntry,
  type OwnedAcquireOptions,
  type Queued,
  type Ticket,
  type WaitOptions,
  abandonSession,
  leaveWaitQueue,
  acquireOrQueue,
  resumeAcquisition,
  acquireOrLeave,
  withEntry,
} from "./acquisition.ts";
import { withJson } from "../with-json.ts";
import { refuseUnknown } from "../unknown-options.ts";

const KIND = "locks";

export type LockOptions = OwnedAcquireOptions;

export type LockTicket = Ticket;

/** A client that holds a lock or waits for it. */
export interface LockEntry extends OwnedEntry {
  /** When it joined, in ms since 1970; null if unknown, as for other programs. */
  since: number | null;
}

/** The holder of a lock, and its wait queue. */
export interface LockState {
  /** The current holder; null if the lock is free. */
  holder: LockEntry | null;
  /** Waiting clients, in order. */
  line: readonly LockEntry[];
  /** Revision of the store as of which this result is correct. */
  revision: number;
}

/**
 * Waits for a lock and acquires it. Another call with the same `id` or session returns the same hold.
 * @throws QuorateError `held` on timeout, `sessionLost`, `badField`; the signal's reason
 */
export async function acquireLock(context: RecipeContext, name: string, options: LockOptions = {}): Promise<Hold> {
  const { wait, owner, ttl, id, session, signal } = options; // the client has more options
  return acquireLockUnder(context, prefixOf(KIND, name), { wait, owner, ttl, id, session, signal }, name);
}

/** Like `acquireLock`, under a custom prefix, as `etcdctl lock` uses. @param prefix ends with a slash @param name name for errors */
export async function acquireLockUnder(context: RecipeContext, prefix: Bytes, options: LockOptions, name: string): Promise<Hold> {
  refuseUnknown("acquireLockUnder", options, ["wait", "owner", "ttl", "id", "session", "signal"]);
  const entry = await acquireOrLeave(context, waitQueueUnder(context, prefix, options), options);
  if (entry === null) throw errHeld(`the lock ${JSON.stringify(name)}`);
  return new Hold(context, entry);
}

/** Acquires a lock without waiting. Returns null if it is held or has waiters. @throws QuorateError `sessionLost`, `badField` */
export async function tryLock(context: RecipeContext, name: string, options: LockOptions = {}): Promise<Hold | null> {
  const prefix = prefixOf(KIND, name);
  return withEntry(context, prefix, options, async (session, ownSession) => {
    const entry = await joinIfEmpty(context, prefix, ownerValue(context, { owner: options.owner }), session, ownSession);
    if (entry !== undefined) return new Hold(context, entry);
    await abandonSession(session, options);
    return null;
  });
}

/** Like `acquireLock`, but returns a ticket on timeout. The client stays queued as long as its session is renewed. */
export async function queueForLock(context: RecipeContext, name: string, options: LockOptions = {}): Promise<Hold | LockTicket> {
  return holdOr(context, await acquireOrQueue(context, waitQueueOf(context, name, options), options));
}

/**
 * Resumes a hold or a ticket by its lease, and renews it. A ticket continues to wait.
 * @throws QuorateError `sessionLost` if it no longer exists
 */
export async function resumeLock(
  context: RecipeContext,
  name: string,
  lease: LeaseId,
  options: WaitOptions = {},
): Promise<Hold | LockTicket> {
  return holdOr(context, await resumeAcquisition(context, waitQueueOf(context, name), lease, options));
}

/** Releases a lock or leaves its wait queue, given only the lease, which is revoked unless it has other keys. Idempotent. */
export function releaseLock(context: RecipeContext, name: string, lease: LeaseId, options?: LeaveOptions): Promise<void> {
  return leaveWaitQueue(context, waitQueueOf(context, name), lease, options);
}

/**
 * Forcibly releases a lock, so that the next waiter gets it. Guarded writes of the former holder then fail, but its session stays alive.
 * @param asOf revision at which to look up the holder. Default: the current one
 * @returns the former holder; null if there was none
 */
export async function breakLock(context: RecipeContext, name: string, asOf = 0): Promise<LockEntry | null> {
  const [first] = foundAt(await commit(context, txnOf([], [firstOp(prefixOf(KIND, name), asOf)])), 0);
  if (first === undefined) return null;
  // If the key is gone, the holder or an earlier attempt has released the lock. The next holder must keep it.
  const holder = entryIn(first);
  const record = recordOps(context, utf8Encode(JSON.stringify({ ...holder, fence: first.createRevision })));
  await commit(context, txnOf([createdAt(first.key, first.createRevision)], [deleteOp(oneKey(first.key)), ...record]));
  return holder;
}

/** Reads who holds a lock, and who waits for it. */
export async function lockState(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<LockState> {
  refuseUnknown("lockState", options, ["signal", "serializable", "minRevision"]);
  const request = readOf(keysUnder(prefixOf(KIND, name)), { sortTarget: "create", sortOrder: "ascend" });
  const { kvs, revision } = await readKeys(context, request, options);
  const [holder = null, ...waiting] = await inSlices(context.host, kvs.length, converted(kvs, entryIn));
  return { holder, line: waiting, revision };
}

/** Reads only who holds a lock, which takes no longer if many wait for it. */
export async function lockHolder(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<LockEntry | undefined> {
  const [first] = (await readKeys(context, readOf(keysUnder(prefixOf(KIND, name)), FIRST), options)).kvs;
  return first && entryIn(first);
}

function waitQueueOf(context: RecipeContext, name: string, options?: LockOptions): WaitQueue {
  return waitQueueUnder(context, prefixOf(KIND, name), options);
}

function waitQueueUnder(context: RecipeContext, prefix: Bytes, { owner }: LockOptions = {}): WaitQueue {
  return leaseWaitQueue(context, prefix, () => ownerValue(context, { owner }));
}

function holdOr(context: RecipeContext, found: Queued): Hold | LockTicket {
  return "entry" in found ? new Hold(context, found.entry) : found;
}

function entryIn(kv: KeyValue): LockEntry {
  const { owner, since } = ownerDetailsIn(kv);
  const { key, createRevision, lease } = kv;
  return withJson({ lease, key, fence: BigInt(createRevision), owner, since: typeof since === "number" ? since : null });
}
