/**
 * Locks: one holder at a time, in the order of arrival. The keys are those of etcd's `concurrency` package, so that `etcdctl lock
 * /quorate/locks/<name>`, a Go `concurrency.Mutex` and this client exclude each other.
 *
 * The holder is the client whose key was created first. That revision is its fencing token.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { errHeld } from "../../errors.ts";
import type { KeyValue, LeaseId } from "../../store/command.ts";
import type { ReadOptions, RecipeContext } from "../client-port.ts";
import { Hold, whileHeld } from "../session/hold.ts";
import { firstOp, joinEmptyLine, leaseLine } from "./wait-queue.ts";
import { prefixOf } from "../names.ts";
import { commit, readKeys } from "../repeat.ts";
import { createdAt, deleteOp, foundAt, keysUnder, oneKey, readOf, txnOf } from "../requests.ts";
import { converted, inSlices } from "../slices.ts";
import { placeValue, saidIn } from "../stored.ts";
import {
  type LeaveOptions,
  type Line,
  type OwnedPlace,
  type OwnedTurnOptions,
  type Queued,
  type Ticket,
  type WaitOptions,
  giveUpSession,
  leaveLine,
  queueTurn,
  resumeTurn,
  takeTurn,
  withSession,
} from "./acquisition.ts";
import { withJson } from "../with-json.ts";

const KIND = "locks";

export type LockOptions = OwnedTurnOptions;

export type LockTicket = Ticket;

/** A client that holds a lock or waits for it. */
export interface LockEntry extends OwnedPlace {
  /** When it joined, in ms since 1970; null if unknown, as for other programs. */
  readonly since: number | null;
}

export interface LockState {
  readonly holder: LockEntry | null;
  /** Waiting clients, in order. */
  readonly line: readonly LockEntry[];
  readonly revision: number;
}

/**
 * Waits for a lock and acquires it. Another call with the same `id` or session returns the same hold.
 * @throws QuorateError `held` on timeout, `sessionLost`, `badField`; the signal's reason
 */
export async function acquireLock(context: RecipeContext, name: string, options: LockOptions = {}): Promise<Hold> {
  return acquireLockUnder(context, prefixOf(KIND, name), options, name);
}

/** Like `acquireLock`, for keys elsewhere, as of `etcdctl lock`. @param prefix ends with a slash @param name name for errors */
export async function acquireLockUnder(context: RecipeContext, prefix: Bytes, options: LockOptions, name: string): Promise<Hold> {
  const place = await takeTurn(context, lineUnder(context, prefix, options), options);
  if (place === null) throw errHeld(`the lock ${JSON.stringify(name)}`);
  return new Hold(context, place);
}

/** Acquires a lock without waiting. Returns null if it is held or has waiters. @throws QuorateError `sessionLost`, `badField` */
export async function tryLock(context: RecipeContext, name: string, options: LockOptions = {}): Promise<Hold | null> {
  const prefix = prefixOf(KIND, name);
  return withSession(context, options, async (session, ownSession) => {
    const place = await joinEmptyLine(context, prefix, placeValue(context, { owner: options.owner }), session, ownSession);
    if (place !== undefined) return new Hold(context, place);
    await giveUpSession(session, options);
    return null;
  });
}

/** Like `acquireLock`, but returns a ticket on timeout. The client stays queued as long as its session is renewed. */
export async function queueForLock(context: RecipeContext, name: string, options: LockOptions = {}): Promise<Hold | LockTicket> {
  return holdOr(context, await queueTurn(context, lineOf(context, name, options), options));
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
  return holdOr(context, await resumeTurn(context, lineOf(context, name), lease, options));
}

/** Releases a lock or leaves its line, identified by the lease alone, and revokes the lease. Has no effect if it is already gone. */
export function releaseLock(context: RecipeContext, name: string, lease: LeaseId, options?: LeaveOptions): Promise<void> {
  return leaveLine(context, lineOf(context, name), lease, options);
}

/**
 * Takes a lock away from its holder. The next client in line gets it. From then on, guarded writes of the former holder fail, but its
 * session continues.
 * @param asOf revision whose holder is meant. Default: the current one
 * @returns the former holder; null if there was none
 */
export async function breakLock(context: RecipeContext, name: string, asOf = 0): Promise<LockEntry | null> {
  const [first] = foundAt(await commit(context, txnOf([], [firstOp(prefixOf(KIND, name), asOf)])), 0);
  if (first === undefined) return null;
  // If its key is gone, it has released the lock, or an earlier attempt has taken it away. The next holder must keep it.
  const request = txnOf([createdAt(first.key, first.createRevision)], [deleteOp(oneKey(first.key))]);
  await commit(context, request);
  return entryIn(first);
}

/** Reads who holds a lock, and who waits for it. */
export async function lockState(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<LockState> {
  const line = readOf(keysUnder(prefixOf(KIND, name)), { sortTarget: "create", sortOrder: "ascend" });
  const { kvs, revision } = await readKeys(context, line, options);
  const [holder = null, ...waiting] = await inSlices(context.host, kvs.length, converted(kvs, entryIn));
  return { holder, line: waiting, revision };
}

/**
 * Runs `work` with a lock, and releases it afterwards.
 * @throws QuorateError `sessionLost` if the lock was lost, whatever `work` did; otherwise as `acquireLock` does, and what `work` throws
 */
export async function withLock<T>(
  context: RecipeContext,
  name: string,
  work: (hold: Hold) => Promise<T>,
  options: LockOptions = {},
): Promise<T> {
  return whileHeld(await acquireLock(context, name, options), work);
}

function lineOf(context: RecipeContext, name: string, options?: LockOptions): Line {
  return lineUnder(context, prefixOf(KIND, name), options);
}

function lineUnder(context: RecipeContext, prefix: Bytes, { owner }: LockOptions = {}): Line {
  return leaseLine(context, prefix, () => placeValue(context, { owner }));
}

function holdOr(context: RecipeContext, found: Queued): Hold | LockTicket {
  return "place" in found ? new Hold(context, found.place) : found;
}

function entryIn(kv: KeyValue): LockEntry {
  const { owner, since } = saidIn(kv);
  const { key, createRevision, lease } = kv;
  return withJson({ lease, key, fence: BigInt(createRevision), owner, since: typeof since === "number" ? since : null });
}
