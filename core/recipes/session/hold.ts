/**
 * A hold: a granted wait-queue entry, whose key is attached to the session's lease. Waiters have such a key too; each recipe decides which
 * entries are granted.
 *
 * `fence` increases from holder to holder of a name. Inside the store, `guard` makes writes of former holders fail. An external resource
 * can do the same by rejecting every fence lower than the highest it has seen.
 *
 * | State           | `#entered` | `#committing` | `#mayBeCommitted`                                    |
 * | --------------- | ---------- | ------------- | ---------------------------------------------------- |
 * | held            | 1 or more  | undefined     | false                                                |
 * | committing      | unchanged  | pending       | unchanged                                            |
 * | released        | 0          | undefined     | true if a transaction has released it, or may have   |
 * | lost            | unchanged  | undefined     | unchanged; only `#lost` and the session show a loss  |
 * | unknown outcome | 1          | undefined     | true                                                 |
 *
 * A commit that is refused returns to the state before it. One that succeeds counts as one `release`, and deletes the key only if it is the
 * last. A hold that is lost or of unknown outcome still needs its `release`, which after an unknown outcome does not report a missing key.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { errSessionLost, isQuorateError, isReason } from "../../errors.ts";
import type { KeyValue, LeaseId, TxnRequest, TxnResult } from "../../store/command.ts";
import { keepTrying } from "../background-work.ts";
import { cleanUp } from "../clean-up.ts";
import type { AsOf, RecipeContext, Store } from "../client-port.ts";
import { isOutOfSubrequests, isTransient, mayHaveSucceeded, readKeys, withRetries, withUnknownOutcome } from "../retry.ts";
import type { QueuedCallOptions } from "../queueing.ts";
import { createdAt, deleteOp, foundAt, oneKey, rangeOp, readOf, txnOf } from "../requests.ts";
import { openScope } from "../scope.ts";
import { Session, finished, revokeLater } from "./session.ts";
import { untilOneGone } from "../until-event.ts";
import { abortQuietly, whenAborted } from "../when-aborted.ts";
import { ignoreForeignKeys, mayRevoke } from "./revocation.ts";
import { refuseOptions } from "../unknown-options.ts";

/** See `Hold.deferWatch`. Most handlers end sooner, and a watch is a request of its own. */
const WATCH_AFTER_MS = 1_000;

/** A session's key, which is granted or still waiting. */
export interface WaitQueueEntry {
  session: Session;
  /** Whether the session was opened only for this, and ends with it. */
  ownSession: boolean;
  /** @internal Whether the lease belongs to a shared session of another process, and must outlast this entry. */
  keepsLease?: boolean | undefined;
  key: Bytes;
  /** The key's create revision, which determines its position in the wait queue. */
  created: number;
  /** Further keys that are deleted together with it. */
  beside: readonly Bytes[];
  /** Removes the entry and revokes its lease in one request. Default: the store's method, if it has one. */
  revokeWith?: NonNullable<Store["revokeWith"]>;
  /** @internal Renews the lease if the guard still holds, in one request. @throws QuorateError `staleHolder` */
  renewWith?: (id: LeaseId, guard: string, signal: AbortSignal) => Promise<unknown>;
}

/** Value for the `Quorate-Guard` header. */
export function guardOf(key: Bytes, created: number): string {
  return `${key.replaceAll("%", "%25")}@${created}`;
}

/** Everything that another process needs to take over a hold. */
export interface HoldJson {
  /** Key that represents it in the store. */
  key: string;
  /** Revision at which the key was created. */
  created: number;
  /** In decimal. */
  fence: string;
  /** ID of the lease that keeps it alive. */
  lease: LeaseId;
  /** TTL of the lease, in seconds. */
  ttlSeconds: number;
  /** Further keys that are deleted together with it. */
  beside: readonly string[];
  /** Whether the lease is that of a shared session, which continues after the hold is released. */
  shared?: boolean | undefined;
}

/** What a transaction has to do to release a hold. */
export interface ReleaseSteps {
  /** False if the hold was entered more than once. */
  readonly deletesKey: boolean;
  readonly endsLease: boolean;
}

/** The result of a transaction that releases a hold if it succeeds. */
export interface ReleasingResult extends TxnResult, AsOf {
  /** Whether the store has also revoked the lease, or kept it for other keys. */
  readonly isLeaseHandled?: boolean;
}

/** An acquired lock, semaphore permit or leadership. */
export class Hold {
  /** @internal */
  protected readonly context: RecipeContext;
  /** The session that keeps the hold alive. */
  readonly session: Session;
  /** The key that represents the hold in the store. */
  readonly key: Bytes;
  /** Fencing token, which increases from holder to holder. */
  readonly fence: bigint;
  readonly #entry: WaitQueueEntry;
  readonly #lost = new AbortController();
  /** Fires when the key is no longer watched. Created on the first use of `signal`. */
  #watching: AbortController | undefined;
  /** The watch does not begin earlier, on the host's monotonic clock. */
  #watchFromMs = -Infinity;
  #entered = 1;
  /** Pending while `releaseWith` runs. Until then, a deleted key does not show that the hold was lost. Never rejects. */
  #committing: Promise<unknown> | undefined;
  #mayBeCommitted = false;
  readonly #unclaim: () => void;

  /** @internal @param fence default: the revision at which the key was created */
  constructor(context: RecipeContext, entry: WaitQueueEntry, fence = entry.created) {
    this.context = context;
    this.#entry = entry;
    this.session = entry.session;
    this.key = entry.key;
    this.fence = BigInt(fence);
    this.#unclaim = this.session.claim(this.key);
  }

  /** @internal */
  get entry(): WaitQueueEntry {
    return this.#entry;
  }

  /** @internal Whether a transaction has released the hold, or has tried to with an unknown outcome. */
  get mayBeCommitted(): boolean {
    return this.#mayBeCommitted;
  }

  /** @internal */
  get isReleased(): boolean {
    return this.#entered === 0;
  }

  /** ID of the session's lease. */
  get lease(): LeaseId {
    return this.session.id;
  }

  /**
   * Fires when the hold is lost. Its reason is a `sessionLost` error: the session is lost, or the key was deleted, for example because the
   * lock was taken away. From the first use on, the client watches the key, so that it notices this at once. Under `withLock` and
   * `exclusive`, that begins a second after the grant.
   */
  get signal(): AbortSignal {
    if (this.#entered > 0 && this.#watching === undefined) this.#watch();
    if (this.#entered > 0 && this.session.signal.aborted) this.#lost.abort(this.session.signal.reason);
    return this.#lost.signal;
  }

  /** Time until which the hold is guaranteed, in milliseconds on the host's monotonic clock. */
  get validUntil(): number {
    return this.session.validUntil;
  }

  /** Value for the `Quorate-Guard` header. It is the key, percent-encoded, and the revision at which it was created. */
  get guardHeader(): string {
    return guardOf(this.key, this.#entry.created);
  }

  /** Makes a transaction depend on this hold. @throws QuorateError `sessionLost` */
  guard(txn: TxnRequest): TxnRequest {
    this.#check();
    return { ...txn, compare: [...txn.compare, createdAt(this.key, this.#entry.created)] };
  }

  /** Renews the session now. It is also renewed automatically. @throws QuorateError `sessionLost`, also after a forced release */
  async renew(): Promise<void> {
    refuseOptions("hold.renew", arguments[0]);
    this.#check();
    const { renewWith, created } = this.#entry;
    try {
      await this.session.renewBy(renewWith && ((signal) => renewWith(this.lease, this.guardHeader, signal)));
      if (renewWith !== undefined || (await ownKey(this.context, this.key))?.createRevision === created) return;
    } catch (error) {
      if (!isReason(error, "staleHolder")) throw error;
    }
    await this.#committing;
    if (this.#entered > 0) this.#lose(); // otherwise it was released meanwhile
    this.#check();
  }

  /** Acquires the hold reentrantly. Each call needs a matching `release`. @throws QuorateError `sessionLost` */
  reenter(): this {
    refuseOptions("hold.reenter", arguments[0]);
    this.#check();
    this.#entered++;
    return this;
  }

  /**
   * Releases the hold. Has no effect if it was already released or lost. If the store does not respond, it is released as soon as the store
   * recovers. One with an `id` of your own expires after its TTL instead.
   * @throws QuorateError if the store does not respond and the hold was resumed from a shared session: resume and release it again
   */
  async release(): Promise<void> {
    refuseOptions("hold.release", arguments[0]);
    while (this.#committing) await this.#committing;
    if (this.#entered === 0 || --this.#entered > 0) return;
    this.unwatch();
    const wasOver = this.session.over.aborted;
    const isValid = (): boolean => this.context.host.monotonicMs() < this.validUntil;
    const wasValid = isValid();
    const wasThere = await leave(this.context, this.#entry).finally(this.#unclaim);
    // A release that outlasts the session finds no key, although the hold has lasted for the work.
    const isLate = wasValid && !isValid();
    if (!wasThere && !wasOver && !isLate && !this.#mayBeCommitted) this.#lose();
  }

  /** @internal Releases the hold with a guarded transaction. Unless that succeeds, the hold continues and still needs a `release`. */
  async releaseWith(commit: (steps: ReleaseSteps) => Promise<ReleasingResult>): Promise<ReleasingResult> {
    while (this.#committing) await this.#committing;
    const committed = this.#commit(commit).finally(() => (this.#committing = undefined));
    this.#committing = committed.catch(() => {}); // the caller gets the error
    return committed;
  }

  async #commit(commit: (steps: ReleaseSteps) => Promise<ReleasingResult>): Promise<ReleasingResult> {
    const { context, session } = this;
    const deletesKey = this.#entered <= 1;
    const endsLease = deletesKey && isLastOfLease(this.#entry);
    if (endsLease) session.mayBeEnding = true;
    try {
      const result = await commit({ deletesKey, endsLease });
      if (!result.succeeded || this.#entered === 0) return result;
      this.#entered = deletesKey ? 0 : this.#entered - 1;
      if (!deletesKey) return result;
      this.#mayBeCommitted = true;
      this.unwatch();
      stopRenewing(this.#entry);
      this.#unclaim();
      if (endsLease && !result.isLeaseHandled) await cleanUp(context, endLease(context, session));
      return result;
    } catch (error) {
      // After an unknown outcome, the earlier transaction may be the reason for this refusal.
      if (this.#mayBeCommitted && this.#entered > 0) throw withUnknownOutcome(error);
      this.#mayBeCommitted ||= deletesKey && (!isQuorateError(error) || mayHaveSucceeded(error) || error.reason === "resultNotKept");
      throw error;
    } finally {
      if (endsLease) session.mayBeEnding = false;
    }
  }

  /** Releases the hold, however often it was entered. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#entered = Math.min(this.#entered, 1);
    await finished(this.context, this.release());
  }

  /** What another process needs for `resumeHold`. */
  toJSON(): HoldJson {
    const { created, beside, ownSession, keepsLease } = this.#entry;
    const shared = !ownSession || keepsLease === true;
    return { key: this.key, created, fence: this.fence.toString(), beside, ...this.session.toJSON(), ...(shared && { shared }) };
  }

  /** @internal Marks this hold as replaced by another one. */
  handOver(): void {
    this.#entered = 0;
    this.#unclaim();
  }

  /** @internal For a holder that checks `signal` after `release`, which also finds out whether the key was deleted. */
  deferWatch(): void {
    this.#watchFromMs = this.context.host.monotonicMs() + WATCH_AFTER_MS;
  }

  /** @internal Stops watching the key before it is deleted on purpose. The next use of `signal` restarts the watch. */
  protected unwatch(): void {
    if (this.#watching) abortQuietly(this.#watching);
    this.#watching = undefined;
  }

  #watch(): void {
    const end = (this.#watching = new AbortController());
    const { signal } = this.session;
    const unlink = whenAborted(signal, () => this.#lost.abort(signal.reason));
    if (signal.aborted) return;
    whenAborted(end.signal, unlink);
    this.context.host.background(this.#untilDeleted(end.signal));
  }

  async #untilDeleted(end: AbortSignal): Promise<void> {
    const { host, store } = this.context;
    const { signal, close } = openScope(host, [end, this.session.over]);
    const delayMs = this.#watchFromMs - host.monotonicMs();
    if (delayMs > 0) await host.sleep(delayMs, signal).catch(() => {}); // the signal has fired
    let revision = this.#entry.created;
    // While the watch fails, the session still reports a lost hold in time.
    await keepTrying(host, { signal, what: `the watch of ${this.key}` }, async (onSuccess) => {
      while (!signal.aborted) {
        const after = revision;
        revision = 0; // after a failure, the key is read first
        if (after > 0) await untilOneGone(store, [this.key], after, signal);
        const seen = await readKeys(this.context, readOf(oneKey(this.key)), { signal });
        revision = seen.revision;
        onSuccess();
        while (this.#committing) await this.#committing;
        if (seen.kvs[0]?.createRevision !== this.#entry.created && !signal.aborted) this.#lose();
      }
    });
    close();
  }

  /** The key was deleted. Other holds of a shared session continue. */
  #lose(): void {
    this.#unclaim();
    this.unwatch();
    const why = "its key was deleted";
    if (this.#entry.ownSession) this.session.lose(why);
    this.#lost.abort(errSessionLost(why, { lease: this.lease }));
  }

  #check(): void {
    this.session.check();
    if (this.#entered === 0) throw errSessionLost("the hold was released", { lease: this.lease });
    this.#lost.signal.throwIfAborted();
  }
}

/**
 * Runs `work` with a hold, and releases the hold afterwards. If `work` releases it with a transaction, the outcome of that stands.
 * @throws QuorateError `sessionLost` if the hold was lost in the meantime, whatever `work` did; otherwise what `work` throws
 */
export async function whileHeld<T>(hold: Hold, work: (hold: Hold) => Promise<T>): Promise<T> {
  hold.deferWatch();
  try {
    hold.session.check();
    const result = await work(hold);
    if (!hold.mayBeCommitted) hold.session.check();
    return result;
  } catch (error) {
    if (!hold.mayBeCommitted) hold.session.signal.throwIfAborted();
    throw error;
  } finally {
    await hold.release().catch((error: unknown) => {
      if (!hold.mayBeCommitted) throw error; // it would hide the unknown outcome
    });
    if (!hold.mayBeCommitted) hold.signal.throwIfAborted(); // the release has found that the lock was taken away
  }
}

/** Takes over the entry of a hold from another process, and renews it. @throws QuorateError `sessionLost` */
export async function resumeEntry(
  context: RecipeContext,
  { key, created, lease, beside, shared }: HoldJson,
  signal?: AbortSignal,
): Promise<WaitQueueEntry> {
  const session = await Session.resume(context, lease, signal);
  const entry = { session, ownSession: true, keepsLease: shared, key: key as Bytes, created, beside: beside as readonly Bytes[] };
  try {
    const own = await ownKey(context, entry.key, signal);
    if (own?.createRevision !== created) throw errSessionLost("its key has been deleted", { lease });
  } catch (error) {
    session.detach();
    throw error;
  }
  return entry;
}

/** Reads a key; undefined if it does not exist. */
export async function ownKey(context: RecipeContext, key: Bytes, signal?: AbortSignal): Promise<KeyValue | undefined> {
  const { kvs } = await readKeys(context, readOf(oneKey(key)), { signal });
  return kvs[0];
}

/**
 * Removes an entry. If the store does not respond, that is retried in the background, unless a later call could find the entry by its lease.
 * @returns false if the entry had already been removed by force
 */
async function leave(context: RecipeContext, entry: WaitQueueEntry): Promise<boolean> {
  const isInUse = hasOtherClaims(entry);
  const endsLease = isLastOfLease(entry);
  const wasOver = entry.session.isOver;
  stopRenewing(entry);
  try {
    if (endsLease && (await revokeWith(context, entry))) return true;
    // After a forced release, the same lease may have a newer entry, and must not be revoked.
    const { wasThere, isNewer } = await removeEntry(context, entry);
    if (!isNewer && endsLease) await endLease(context, entry.session);
    return wasThere;
  } catch (error) {
    // As in an outage, the entry expires. An error would hide that the holder's work is done.
    if (!isTransient(error) && !isOutOfSubrequests(error)) {
      // The signal of a lost session has reported the cause, such as an expired token.
      if (wasOver && entry.session.signal.aborted) return true;
      throw error;
    }
    if (!entry.ownSession || isInUse) context.host.background(removeWhenBack(context, entry));
    else if (entry.keepsLease === true) throw error; // it would not expire, because another process renews the lease
    else if (!entry.session.mayBeShared) revokeLater(context, entry.session.toJSON());
    return true;
  }
}

/** Whether the session of a resumed hold has acquired more since. */
function hasOtherClaims({ session, ownSession, key }: WaitQueueEntry): boolean {
  return ownSession && session.mayBeShared && session.listClaims().some((other) => other !== key);
}

/** Whether the lease ends with this entry, as far as this process knows. */
function isLastOfLease(entry: WaitQueueEntry): boolean {
  return entry.ownSession && !hasOtherClaims(entry) && entry.keepsLease !== true;
}

function stopRenewing(entry: WaitQueueEntry): void {
  if (hasOtherClaims(entry)) entry.session.detachWhenIdle();
  else if (entry.ownSession) entry.session.detach();
}

/** Revokes the lease of a removed entry, unless it has other keys. */
async function endLease(context: RecipeContext, session: Session): Promise<void> {
  if (!session.mayBeShared || (await mayRevoke(context, session.id))) await session.end().catch(ignoreForeignKeys);
}

/** Removes the entry of a shared session as soon as the store responds. Never rejects: the entry otherwise ends with the session. */
async function removeWhenBack(context: RecipeContext, entry: WaitQueueEntry): Promise<void> {
  const { session, key } = entry;
  const unclaim = session.claim(key);
  await withRetries(context, () => removeEntry(context, entry), { signal: session.over, until: Infinity }).then(unclaim, unclaim);
}

/** Ends a hold and its session at once, if the store can do that. */
async function revokeWith(context: RecipeContext, entry: WaitQueueEntry): Promise<boolean> {
  const { session, key, created } = entry;
  const revoke = entry.revokeWith ?? (session.mayBeShared ? undefined : context.store.revokeWith?.bind(context.store));
  if (revoke === undefined) return false;
  return withRetries(context, async (isAgain) => (await revoke(session.id, key, created)) || isAgain);
}

interface Removed {
  /** Whether the key existed until now, or an earlier attempt may have deleted it. */
  readonly wasThere: boolean;
  /** Whether the key has been created again since, and was kept. */
  readonly isNewer: boolean;
}

/** Deletes an entry's keys, unless its main key has been created again since. */
export async function removeEntry(context: RecipeContext, { key, created, beside }: WaitQueueEntry): Promise<Removed> {
  const all = [key, ...beside].map((one) => deleteOp(oneKey(one)));
  const options: QueuedCallOptions = { lane: "release" };
  const request = txnOf([createdAt(key, created)], all, [rangeOp(oneKey(key))]);
  return withRetries(context, async (isAgain) => {
    const result = await context.store.txn(request, options);
    return { wasThere: result.succeeded || isAgain, isNewer: !result.succeeded && foundAt(result, 0).length > 0 };
  });
}
