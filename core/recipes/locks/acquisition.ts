/** Acquisition for all recipes with a wait queue: the waiter's session, its entry, and timeouts. Each recipe implements `WaitQueue`. */
import type { Bytes } from "../../bytes/bytes.ts";
import { type QuorateError, errSessionLost, isReason } from "../../errors.ts";
import type { Compare, KeyValue, LeaseId, Operation, TxnExtras, TxnRequest, TxnResult } from "../../store/command.ts";
import { CLEAN_UP } from "../clean-up.ts";
import type { AsOf, CallOptions, RecipeContext, Store } from "../client-port.ts";
import { type Duration, optionalMs } from "../durations.ts";
import { type WaitQueueEntry, ownKey, removeEntry } from "../session/hold.ts";
import { commit, mayHaveSucceeded, withRetries } from "../retry.ts";
import { createdAt, deleteOp, foundAt, oneKey, rangeOp, recordOps, txnOf } from "../requests.ts";
import { within } from "../scope.ts";
import { Session, type SessionOptions, checkLease, openSession } from "../session/session.ts";
import { type Cancel, undoIfFailed, undoUnrenewed } from "../session/undo.ts";
import { untilOneGone } from "../until-event.ts";
import { commitAndRevoke, mayRevoke, prepareTimeoutRevocation, releaseOnlyHold } from "../session/revocation.ts";

export interface WaitOptions extends CallOptions {
  /** How long to wait. Default: until the signal fires. */
  wait?: Duration | undefined;
}

export interface AcquireOptions extends SessionOptions, WaitOptions {
  /**
   * An open session to share, instead of `ttl` and `id`. Without one, a session is opened for this hold alone and ends with it, and its
   * `id` can be used for one hold only. Calls that share a session wait for each other like separate clients.
   */
  session?: Session | undefined;
}

/** Options for a hold with a named owner. */
export interface OwnedAcquireOptions extends AcquireOptions {
  /** Name of the owner, for the console and other tools. */
  owner?: string | undefined;
}

/** A holder or a waiter. */
export interface OwnedEntry {
  /** ID of the lease that keeps it alive. */
  lease: LeaseId;
  /** Key that represents it in the store. */
  key: string;
  /** Fencing token, which increases from holder to holder. */
  fence: bigint;
  /** Name that the client has given; null if there is none. */
  owner: string | null;
}

export interface LeaveOptions {
  /** Keep the lease. Default: it is revoked if this hold was its only key. */
  keepsLease?: boolean;
}

/**
 * Calls `use` with the given session, or opens one. If `use` fails, a session with a random ID is revoked. One with a caller-chosen ID is
 * left to expire, because a retry may find and reuse its keys.
 * @param use must write the session's first key with `putForSession`, because its lease may not exist before
 * @param keepsLease selects the errors after which a session with a random ID is left to expire too
 */
export async function withSession<T>(
  context: RecipeContext,
  options: AcquireOptions,
  use: (session: Session, ownSession: boolean) => Promise<T>,
  keepsLease?: (error: unknown) => boolean,
): Promise<T> {
  if (options.session !== undefined) return use(options.session, false);
  options.signal?.throwIfAborted();
  const session = await openSession(context, options);
  session.mayBeShared = options.id !== undefined;
  try {
    const result = await use(session, true);
    // `use` has found the keys of an earlier attempt without writing, so their lease still has to be renewed.
    if (session.isDeferred !== false && !session.isOver) await session.grant();
    return result;
  } catch (error) {
    session.detach();
    if (options.id === undefined && !keepsLease?.(error) && session.isDeferred !== true)
      await undoUnrenewed(context, session.ttlSeconds, () => context.store.revoke(session.id, CLEAN_UP));
    throw error;
  }
}

/** Like `withSession`, but also removes the entry of a shared session if `use` fails. @param prefix of the resource's keys */
export function withEntry<T>(
  context: RecipeContext,
  prefix: Bytes,
  options: AcquireOptions,
  use: (session: Session, ownSession: boolean) => Promise<T>,
): Promise<T> {
  const { session, signal } = options;
  if (session === undefined) return withSession(context, options, use);
  const { writes } = session;
  // The call has awaited its writes, so there is no request to cancel.
  const cancelAfter = (): Cancel | undefined => (session.writes === writes ? undefined : async () => true);
  return undoIfFailed(context, { session, prefix, signal }, () => use(session, false), cancelAfter);
}

/**
 * Runs a transaction that puts keys of the session, and retries it. If it succeeds, it also grants a deferred lease, and records the API
 * request.
 * @param note for the record. Default: the key of the first put, which must exist as long as the acquisition lasts
 * @throws QuorateError `sessionLost` if the lease has ended
 */
export async function putForSession(
  context: RecipeContext,
  session: Session,
  request: TxnRequest,
  note?: Bytes,
): Promise<TxnResult & AsOf> {
  const { id } = session;
  const signal = session.isDeferred === false ? session.signal : undefined; // see `Session.deferred`
  const { store, recorder } = context;
  const attempt = async (): Promise<TxnResult & AsOf> => {
    const wasDeferred = session.isDeferred;
    if (wasDeferred === false && recorder === undefined) return store.txn(request, { signal });
    const extras: TxnExtras = {
      ...(wasDeferred !== false && { grants: [{ id, ttlSeconds: Math.max(session.ttlSeconds, store.minLeaseTtlSeconds ?? 0) }] }),
      ...(recorder && { records: [recorder.record(note ?? request.success.find((one) => one.op === "put")!.key)] }),
    };
    if (wasDeferred === true) session.isDeferred = "unknown";
    try {
      const result = await store.txn({ ...request, extras }, { signal });
      session.isDeferred = result.succeeded ? false : wasDeferred;
      session.isNew ||= result.succeeded && wasDeferred !== false;
      return result;
    } catch (error) {
      if (!isReason(error, "leaseExists")) throw error;
      await session.grant();
      return attempt();
    }
  };
  try {
    const counted = async (isAgain: boolean): Promise<TxnResult & AsOf> => {
      const result = await attempt();
      if (result.succeeded || isAgain) session.writes++;
      return result;
    };
    return await withRetries(context, counted, { signal });
  } catch (error) {
    if (mayHaveSucceeded(error)) session.writes++;
    if (!isReason(error, "leaseNotFound")) throw error;
    session.lose("its lease expired or was revoked");
    throw errSessionLost("its lease expired or was revoked", { lease: session.id });
  }
}

/**
 * Calls `until` with a signal that fires when the session is lost, the caller aborts, or the wait times out.
 * @returns false on timeout; the entry stays queued
 */
function waitForGrant(
  context: RecipeContext,
  entry: WaitQueueEntry,
  { wait, signal }: WaitOptions,
  until: (signal: AbortSignal) => Promise<void>,
): Promise<boolean> {
  const { session } = entry;
  const awaitGrant = async (over: AbortSignal): Promise<boolean> => {
    await until(over);
    session.check();
    return true;
  };
  return within(context.host, [session.signal, signal], optionalMs(wait, "wait"), awaitGrant, () => false);
}

/** The result of joining a wait queue. */
export interface Entered<More = object> {
  readonly entry: WaitQueueEntry;
  /** Whether the entry was granted immediately. */
  readonly granted: boolean;
  /** Waits until the entry is granted. */
  readonly untilGranted: (signal: AbortSignal) => Promise<void>;
  /** Additional fields of the entry's ticket. */
  readonly more?: More;
}

/** A queue of sessions that hold a resource or wait for it. The recipe decides how entries are stored, and which are granted. */
export interface WaitQueue<More = object> {
  /** Prefix of all keys of the resource. */
  readonly prefix: Bytes;
  /** Appends the session, unless it is already queued. @throws QuorateError `sessionLost`, `conflict` */
  join(session: Session, ownSession: boolean): Promise<Entered<More>>;
  /** Finds the entry of a session that joined earlier. @throws QuorateError `sessionLost` if there is none */
  find(session: Session, signal: AbortSignal | undefined): Promise<Entered<More>>;
  /** Returns conditions that hold now, and under which the entry is not granted. Empty: nothing blocks it. */
  blockedWhile(entry: WaitQueueEntry): Promise<readonly Compare[]>;
  /** Returns the number of holders and waiters ahead. */
  countAhead(entry: WaitQueueEntry): Promise<number>;
  /** Removes the entry of a lease, if it exists. @param also further operations for the same transaction, which run in any case */
  leave(lease: LeaseId, also: readonly Operation[]): Promise<void>;
}

/** A position in a wait queue, valid as long as its session is renewed. */
export interface Ticket {
  /** ID of the lease that keeps it alive. */
  lease: LeaseId;
  /** Key that represents it in the store. */
  key: string;
  /** Number of holders and waiters ahead. */
  position: number;
}

/** A granted entry, or the ticket of one that still waits. */
export type Queued<More = object> = { readonly entry: WaitQueueEntry } | (Ticket & More);

/** Joins a wait queue and waits for the grant. On timeout, leaves the queue and returns null. */
export function acquireOrLeave(context: RecipeContext, queue: WaitQueue, options: AcquireOptions): Promise<WaitQueueEntry | null> {
  return withEntry(context, queue.prefix, options, async (session, ownSession) => {
    const { entry, granted, untilGranted } = await queue.join(session, ownSession);
    if (granted || (await waitForGrant(context, entry, options, untilGranted))) return entry;
    if (options.id === undefined) await removeEntry(context, entry);
    else if (!(await leaveIfBlocked(context, queue, entry))) {
      session.check();
      return entry;
    }
    await abandonSession(session, options);
    return null;
  });
}

/** Like `acquireOrLeave`, but on timeout stays queued as long as the session is renewed. */
export function acquireOrQueue<More>(context: RecipeContext, queue: WaitQueue<More>, options: AcquireOptions): Promise<Queued<More>> {
  return withEntry(context, queue.prefix, options, async (session, ownSession) =>
    waitIn(context, queue, await queue.join(session, ownSession), options),
  );
}

/** Resumes the entry of another process by its lease, and renews it. @throws QuorateError `sessionLost` */
export async function resumeAcquisition<More>(
  context: RecipeContext,
  queue: WaitQueue<More>,
  lease: LeaseId,
  options: WaitOptions,
): Promise<Queued<More>> {
  const session = await Session.resume(context, lease, options.signal);
  try {
    return await waitIn(context, queue, await queue.find(session, options.signal), options);
  } catch (error) {
    session.detach();
    throw error;
  }
}

async function waitIn<More>(
  context: RecipeContext,
  queue: WaitQueue<More>,
  entered: Entered<More>,
  options: WaitOptions,
): Promise<Queued<More>> {
  const { entry, granted, untilGranted, more } = entered;
  const { session, ownSession, key } = entry;
  if (granted || (await waitForGrant(context, entry, options, untilGranted))) return { entry };
  const position = await queue.countAhead(entry);
  if (ownSession) session.detach();
  return { lease: session.id, key, position, ...more! };
}

/** Releases a hold or leaves the wait queue, given only the lease. Other keys of that lease stay. Idempotent. */
export async function leaveWaitQueue(
  context: RecipeContext,
  queue: WaitQueue,
  lease: LeaseId,
  { keepsLease = false }: LeaveOptions = {},
): Promise<void> {
  checkLease(lease);
  const isNamed = (key: Bytes): boolean => key.startsWith(queue.prefix);
  const leave = (revocation: readonly Operation[]): Promise<void> => queue.leave(lease, [...revocation, ...recordOps(context)]);
  if (keepsLease) return leave([]);
  if (await releaseOnlyHold(context, lease, isNamed, leave)) return;
  await commitAndRevoke(context, (await mayRevoke(context, lease, isNamed)) ? lease : undefined, leave);
}

/**
 * Removes an entry unless it has been granted: a duplicate of the request may have reported the grant to the client.
 * @returns false if it was kept
 */
async function leaveIfBlocked(context: RecipeContext, queue: WaitQueue, entry: WaitQueueEntry): Promise<boolean> {
  const { key, created, beside } = entry;
  const deletions = [key, ...beside].map((one) => deleteOp(oneKey(one)));
  for (;;) {
    const blocked = await queue.blockedWhile(entry);
    if (blocked.length === 0) return (await ownKey(context, key))?.createRevision !== created;
    const writes = [...deletions, ...(await prepareTimeoutRevocation(context, entry.session, queue.prefix))];
    const result = await commit(context, txnOf([createdAt(key, created), ...blocked], writes, [rangeOp(oneKey(key))]));
    if (result.succeeded || foundAt(result, 0)[0]?.createRevision !== created) return true;
  }
}

/**
 * Ends the session of a failed acquisition. If the caller chose the ID, the lease is not revoked here: a retry reuses it, and a late revoke
 * would end it during that retry. See `prepareTimeoutRevocation`.
 */
export async function abandonSession(session: Session, options: AcquireOptions): Promise<void> {
  if (options.session !== undefined) return;
  if (options.id === undefined) await session.end();
  else session.detach();
}

/**
 * Waits until no earlier entry blocks this one.
 * @param ahead reads the earlier entries
 * @param obstacle selects the key to wait for; undefined: there is none
 * @throws QuorateError `sessionLost` if the entry itself no longer exists; the signal's reason
 */
export async function untilNothingAhead(
  context: RecipeContext,
  entry: WaitQueueEntry,
  ahead: Operation,
  obstacle: (kvs: readonly KeyValue[]) => KeyValue | undefined,
  signal: AbortSignal,
): Promise<void> {
  const read = (request: TxnRequest) => commit(context, request, { signal, until: Infinity });
  if ((await untilFree(context.store, read, entry, ahead, obstacle, signal)) === undefined)
    throw entryGone(entry.session, entry.ownSession);
}

/**
 * Waits until nothing ahead of a key blocks it.
 * @param read runs a transaction that only reads
 * @returns the revision as of which this is so; undefined if the key itself no longer exists
 */
export async function untilFree(
  store: Pick<Store, "watch">,
  read: (request: TxnRequest) => Promise<TxnResult & AsOf>,
  { key, created }: Pick<WaitQueueEntry, "key" | "created">,
  ahead: Operation,
  obstacle: (kvs: readonly KeyValue[]) => KeyValue | undefined,
  signal: AbortSignal,
): Promise<number | undefined> {
  const request = txnOf([], [rangeOp(oneKey(key)), ahead]);
  for (;;) {
    // Both are read at one revision, so that a client whose own key is gone is never granted.
    const seen = await read(request);
    if (foundAt(seen, 0)[0]?.createRevision !== created) return undefined;
    const before = obstacle(foundAt(seen, 1));
    if (before === undefined) return seen.revision;
    await untilOneGone(store, [before.key, key], seen.revision, signal);
  }
}

/** Returns the error for a deleted entry. A session that was opened only for this entry is lost with it. */
export function entryGone(session: Session, ownSession: boolean): QuorateError {
  if (ownSession) session.lose("its key no longer exists");
  return errSessionLost("it holds nothing under this name", { lease: session.id });
}
