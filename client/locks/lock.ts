/** Locks, each acquired and released with one request. See core/recipes/locks/lock.ts. */
import { errBadField } from "../../core/errors.ts";
import { CLEAN_UP, cleanUp } from "../../core/recipes/clean-up.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { Hold, whileHeld } from "../../core/recipes/session/hold.ts";
import { type LockEntry, type LockOptions, type LockTicket, breakLock as breakHere } from "../../core/recipes/locks/lock.ts";
import { prefixOf, segmentOf } from "../../core/recipes/names.ts";
import { lastSeen, undoUnrenewed } from "../../core/recipes/session/undo.ts";
import { randomLease } from "../../core/recipes/session/session.ts";
import type { LeaveOptions, WaitOptions } from "../../core/recipes/locks/acquisition.ts";
import type { LeaseId } from "../../core/store/command.ts";
import { withJson } from "../../core/recipes/with-json.ts";
import type { GivenAs, IfGiven, PlainOptions } from "../overloads.ts";
import * as local from "../operations/recipes-here.ts";
import { warnOnce } from "../warnings.ts";
import { runOperation, operationStore, withWaitTimeout } from "../operations/operation.ts";
import { parseResponse, callOf, pathWith, unless } from "../wire/calls.ts";
import { LockHold } from "./lock-hold.ts";
import { type LockRead, type LockReadOptions, LockReader, type LockValues, strictValues } from "./lock-reads.ts";
import { alwaysRetried } from "../wire/request-id.ts";
import { type Resource, acquireOrQueue, releaseByLease, resumeAcquisition, acquireOrLeave } from "./acquisition.ts";
import { acquireSeparately } from "../session/shared-session.ts";

function resourceOf(name: string, { owner }: LockOptions = {}): Resource<Hold> {
  return {
    what: `the lock ${JSON.stringify(name)}`,
    prefix: prefixOf("locks", name),
    at: `/v1/locks/${segmentOf(name)}`,
    query: { owner },
    held: (context, entry) => new Hold(context, entry),
  };
}

/** What `withLock` runs while it holds the lock. */
export type LockWork<T, Read extends LockRead> = (
  hold: LockHold<LockValues<Read>>,
  grant: { readonly values: LockValues<Read> },
) => Promise<T>;

/** The options of the overload of `acquireLock` or `tryLock` that a call has meant. */
export type MeantLockOptions<Given, Read extends LockRead> = GivenAs<Given, { read: unknown }, LockReadOptions<Read>, LockOptions>;

/** The parameter after the name, in the overload of `withLock` that a call has meant. */
export type MeantFirst<Given, T, Read extends LockRead> = GivenAs<
  Given,
  PlainOptions,
  Partial<LockReadOptions<Read>>,
  (hold: LockHold) => Promise<T>
>;

/** The parameters after `MeantFirst`. */
export type MeantRest<Given, T, Read extends LockRead> = IfGiven<
  Given,
  PlainOptions,
  [work: LockWork<T, Read>],
  [options?: LockOptions | undefined]
>;

type AnyLockOptions = Partial<LockReadOptions<LockRead>>;

/** Acquires a lock, and adds the values of `options.read` to its hold. If they cannot be read or decoded, the lock is released. */
function acquireAndRead(
  context: RecipeContext,
  name: string,
  options: AnyLockOptions,
  acquire: (options: LockOptions, reader: LockReader | undefined) => Promise<Hold | null>,
): Promise<Hold | null> {
  return acquireSeparately(context, "locks", name, options, async (own) => {
    const reader = own.read === undefined ? undefined : new LockReader(context, own.read, own);
    if (reader) await reader.checkPermission();
    const seenBefore = lastSeen(context);
    const hold = await acquire(own, reader);
    if (hold === null) return null;
    try {
      return new LockHold(context, hold, strictValues(reader ? await reader.values(hold) : {}));
    } catch (error) {
      await undoHold(context, hold, seenBefore);
      throw error;
    }
  });
}

/** Releases the hold of a call that fails, unless it is older than the call, which has then only found it by its lease. */
async function undoHold(context: RecipeContext, hold: Hold, seenBefore: number): Promise<void> {
  const { session, ownSession, created } = hold.entry;
  if (created <= seenBefore) {
    hold.handOver();
    if (ownSession) session.detach();
  } else if (ownSession && !session.mayBeShared) {
    session.detach();
    await undoUnrenewed(context, session.ttlSeconds, () => context.store.revoke(session.id, CLEAN_UP));
  } else await cleanUp(context, hold.release());
}

/**
 * Waits for a lock, acquires it, and reads keys in the same request.
 * @throws QuorateError also `permissionDenied` and `badValue` for the keys; the lock is then not held
 */
export function acquireLock<const Read extends LockRead>(
  context: RecipeContext,
  name: string,
  options: LockReadOptions<Read>,
): Promise<LockHold<LockValues<Read>>>;
/**
 * Waits for a lock and acquires it. Another call with the same `id` returns the same hold.
 * @throws QuorateError `held` on timeout, `sessionLost`, `badField`; the signal's reason
 */
export function acquireLock(context: RecipeContext, name: string, options?: LockOptions): Promise<Hold>;
/** @hidden Makes the compiler name the wrong option: see client/overloads.ts. */
export function acquireLock<Given, const Read extends LockRead>(
  context: RecipeContext,
  name: string,
  options?: MeantLockOptions<Given, Read>,
): Promise<Hold>;
export function acquireLock(context: RecipeContext, name: string, options: LockOptions = {}): Promise<Hold | null> {
  return acquireAndRead(context, name, options, (own, reader) =>
    withWaitTimeout(context, own, (given) =>
      runOperation("acquireLock", local.acquireLock, [context, name, given], (store) =>
        acquireOrLeave(context, reader?.wrap(store) ?? store, resourceOf(name, own), given),
      ),
    ),
  );
}

/** Acquires a lock without waiting, and reads keys in the same request. Returns null if it is held or has waiters. */
export function tryLock<const Read extends LockRead>(
  context: RecipeContext,
  name: string,
  options: LockReadOptions<Read>,
): Promise<LockHold<LockValues<Read>> | null>;
/** Acquires a lock without waiting. Returns null if it is held or has waiters. @throws QuorateError `sessionLost`, `badField` */
export function tryLock(context: RecipeContext, name: string, options?: LockOptions): Promise<Hold | null>;
/** @hidden Makes the compiler name the wrong option: see client/overloads.ts. */
export function tryLock<Given, const Read extends LockRead>(
  context: RecipeContext,
  name: string,
  options?: MeantLockOptions<Given, Read>,
): Promise<Hold | null>;
export function tryLock(context: RecipeContext, name: string, options: LockOptions = {}): Promise<Hold | null> {
  return acquireAndRead(context, name, options, (own, reader) =>
    runOperation("tryLock", local.tryLock, [context, name, own], (store) =>
      unless("held", acquireOrLeave(context, reader?.wrap(store) ?? store, resourceOf(name, own), { ...own, wait: 0 }), null),
    ),
  );
}

/** Like `acquireLock`, but returns a ticket on timeout. The client stays queued as long as its session is renewed. */
export function queueForLock(context: RecipeContext, name: string, options: LockOptions = {}): Promise<Hold | LockTicket> {
  return acquireSeparately(context, "locks", name, options, (own) =>
    runOperation("queueForLock", local.queueForLock, [context, name, own], (store) =>
      acquireOrQueue(context, store, resourceOf(name, own), own),
    ),
  );
}

/**
 * Resumes a hold or a ticket by its lease, and renews it. A ticket continues to wait.
 * @throws QuorateError `sessionLost` if it no longer exists
 */
export function resumeLock(context: RecipeContext, name: string, lease: LeaseId, options: WaitOptions = {}): Promise<Hold | LockTicket> {
  return runOperation("resumeLock", local.resumeLock, [context, name, lease, options], (store) =>
    resumeAcquisition(context, store, resourceOf(name), lease, options),
  );
}

/** Releases a lock or leaves its wait queue, given only the lease. Idempotent. */
export function releaseLock(context: RecipeContext, name: string, lease: LeaseId, options: LeaveOptions = {}): Promise<void> {
  return runOperation("releaseLock", local.releaseLock, [context, name, lease, options], (store) =>
    releaseByLease(context, store, resourceOf(name), lease, options),
  );
}

/**
 * Forcibly releases a lock, so that the next waiter gets it. Guarded writes of the former holder then fail, but its session stays alive.
 * @returns the former holder; null if there was none
 */
export async function breakLock(context: RecipeContext, name: string): Promise<LockEntry | null> {
  const store = operationStore(context);
  if (store === undefined) return breakHere(context, name);
  const path = pathWith(resourceOf(name).at, { force: true, id: randomLease(context) });
  const decode = (body: string): LockEntry | null => (body === "" ? null : parseResponse<LockEntry>(body, "lease"));
  const entry = await store.call(callOf("DELETE", path, undefined, undefined, { ...alwaysRetried(context.host), decode }));
  return entry && withJson({ ...entry, fence: BigInt(entry.fence) });
}

/**
 * Runs `work` with a lock and the values of `options.read`. Releases the lock afterwards, unless `commitAndRelease` has done so.
 * @example
 * ```ts
 * import { fromEnv, withLock } from "quorate-client";
 *
 * const q = fromEnv();
 * await withLock(q, "invoices", { read: ["last"], wait: "5s" }, async (hold, { values }) => {
 *   const next = Number(values.last?.value ?? 0) + 1;
 *   await hold.txn().put("last", `${next}`).commitAndRelease();
 * });
 * ```
 */
export function withLock<T, const Read extends LockRead = []>(
  context: RecipeContext,
  name: string,
  options: Partial<LockReadOptions<Read>>,
  work: LockWork<T, Read>,
): Promise<T>;
/**
 * Runs `work` with a lock, and releases it afterwards.
 * @throws QuorateError `sessionLost` if the lock was lost, whatever `work` did; otherwise as `acquireLock` does, and what `work` throws
 * @example
 * ```ts
 * import { fromEnv, withLock } from "quorate-client";
 *
 * const q = fromEnv();
 * await withLock(q, "deploy", async ({ signal }) => {
 *   await fetch("https://ci.example.com/deploy", { method: "POST", signal });
 * });
 * ```
 */
export function withLock<T>(context: RecipeContext, name: string, work: (hold: LockHold) => Promise<T>, options?: LockOptions): Promise<T>;
/** @hidden Makes the compiler name the wrong option: see client/overloads.ts. */
export function withLock<Given, T, const Read extends LockRead>(
  context: RecipeContext,
  name: string,
  first: MeantFirst<Given, T, Read>,
  ...rest: MeantRest<Given, T, Read>
): Promise<T>;
export async function withLock<T>(context: RecipeContext, name: string, first: unknown, second?: unknown): Promise<T> {
  const isWorkFirst = typeof first === "function";
  const [work, options] = (isWorkFirst ? [first, second] : [second, first]) as [
    (hold: Hold, grant?: object) => Promise<T>,
    AnyLockOptions?,
  ];
  if (typeof work !== "function") throw errBadField("work", "withLock needs a function to run, before or after its options");
  const hold = (await acquireLock(context, name, options)) as LockHold;
  // A function that does not expect values may have an optional second parameter of its own.
  const result = await whileHeld(hold, () =>
    isWorkFirst && options?.read === undefined ? work(hold) : work(hold, { values: hold.values }),
  );
  if (hold.hasUncommittedWrites())
    warnOnce(
      `withLock(${JSON.stringify(name)}) ended with writes that were never committed: call commit() or commitAndRelease()`,
      "withLock commit",
    );
  return result;
}
