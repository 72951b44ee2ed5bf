/** Locks, each acquired and released with one request. See core/recipes/locks/lock.ts. */
import { errBadField } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import type { LeaveOptions, WaitOptions } from "../../core/recipes/locks/acquisition.ts";
import { type LockEntry, type LockOptions, type LockTicket, breakLock as breakInClient } from "../../core/recipes/locks/lock.ts";
import { type Hold, whileHeld } from "../../core/recipes/session/hold.ts";
import { randomLease } from "../../core/recipes/session/session.ts";
import { withJson } from "../../core/recipes/with-json.ts";
import type { LeaseId } from "../../core/store/command.ts";
import { operationStore, runOperation } from "../operations/operation.ts";
import { checkCommitted, trackTxns } from "../operations/uncommitted.ts";
import { acquireSeparately } from "../session/shared-session.ts";
import { callOf, parseResponse, pathWith } from "../wire/calls.ts";
import { alwaysRetried } from "../wire/request-id.ts";
import { acquireOrQueue, releaseByLease, resumeAcquisition } from "./acquisition.ts";
import { type AnyLockOptions, acquireAndRead, lockResource, requestAndWait, requestIfFree } from "./lock-acquisition.ts";
import type { LockHold } from "./lock-hold.ts";
import type { InferredLockOptions, LockWork } from "./lock-overloads.ts";
import type { LockRead, LockReadOptions, LockValues } from "./lock-reads.ts";
import { refuseOptions, refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { checkAcquireOptions } from "./entry-options.ts";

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
 * @throws QuorateError `held` on timeout; `sessionLost`, `badField`; the signal's reason
 */
export function acquireLock(context: RecipeContext, name: string, options?: LockOptions): Promise<Hold>;
/** @hidden Makes the compiler name the wrong option: see client/overloads.ts. */
export function acquireLock<Given, const Read extends LockRead>(
  context: RecipeContext,
  name: string,
  options?: InferredLockOptions<Given, Read>,
): Promise<Hold>;
export async function acquireLock(context: RecipeContext, name: string, options: LockOptions = {}): Promise<Hold | null> {
  checkAcquireOptions("lock", options, ["wait", "owner", "read"]);
  return acquireSeparately(context, "locks", name, options, (own) => acquireAndRead(context, name, own, requestAndWait));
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
  options?: InferredLockOptions<Given, Read>,
): Promise<Hold | null>;
export async function tryLock(context: RecipeContext, name: string, options: LockOptions = {}): Promise<Hold | null> {
  checkAcquireOptions("tryLock", options, ["owner", "read"]);
  return acquireSeparately(context, "locks", name, options, (own) => acquireAndRead(context, name, own, requestIfFree));
}

/** Like `acquireLock`, but returns a ticket on timeout. The client stays queued as long as its session is renewed. */
export async function queueForLock(context: RecipeContext, name: string, options: LockOptions = {}): Promise<Hold | LockTicket> {
  checkAcquireOptions("queueForLock", options, ["wait", "owner"]);
  return acquireSeparately(context, "locks", name, options, (own) =>
    runOperation("queueForLock", [context, name, own], (store) => acquireOrQueue(context, store, lockResource(name, own), own)),
  );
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
  refuseUnknown("resumeLock", options, ["wait", "signal"]);
  return runOperation("resumeLock", [context, name, lease, options], (store) =>
    resumeAcquisition(context, store, lockResource(name), lease, options),
  );
}

/** Releases a lock or leaves its wait queue, given only the lease. Idempotent. */
export async function releaseLock(context: RecipeContext, name: string, lease: LeaseId, options: LeaveOptions = {}): Promise<void> {
  refuseUnknown("releaseLock", options, ["keepsLease"]);
  return runOperation("releaseLock", [context, name, lease, options], (store) =>
    releaseByLease(context, store, lockResource(name), lease, options),
  );
}

/**
 * Forcibly releases a lock, so that the next waiter gets it. Guarded writes of the former holder then fail, but its session stays alive.
 * @returns the former holder; null if there was none
 */
export async function breakLock(context: RecipeContext, name: string): Promise<LockEntry | null> {
  refuseOptions("breakLock", arguments[2]);
  const store = operationStore(context);
  if (store === undefined) return breakInClient(context, name);
  const path = pathWith(lockResource(name).at, { force: true, id: randomLease(context) });
  const decode = (body: string): LockEntry | null => (body === "" ? null : parseResponse<LockEntry>(body, "lease"));
  const entry = await store.call(callOf("DELETE", path, undefined, undefined, { ...alwaysRetried(context.host), decode }));
  return entry && withJson({ ...entry, fence: BigInt(entry.fence) });
}

/**
 * Runs `work` with a lock and the values of `options.read`. Releases the lock afterwards, unless `commitAndRelease` has done so.
 * @example
 * ```ts
 * import { fromEnv, withLock } from "quorate-client/tiny";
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
 * @throws QuorateError `sessionLost` if the lock was lost, whatever `work` did; `uncommitted` if `work` has left writes uncommitted;
 * otherwise as `acquireLock` does, and what `work` throws
 * @example
 * ```ts
 * import { fromEnv, withLock } from "quorate-client/tiny";
 *
 * const q = fromEnv();
 * await withLock(q, "deploy", async ({ signal }) => {
 *   await fetch("https://ci.example.com/deploy", { method: "POST", signal });
 * });
 * ```
 */
export function withLock<T>(context: RecipeContext, name: string, work: (hold: LockHold) => Promise<T>): Promise<T>;
export async function withLock<T>(context: RecipeContext, name: string, first: unknown, second?: unknown): Promise<T> {
  const hasOptions = typeof first !== "function";
  if (!hasOptions && second !== undefined) throw errBadField("options", "withLock takes its options before the function, not after it");
  const work = (hasOptions ? second : first) as (hold: Hold, grant?: object) => Promise<T>;
  if (typeof work !== "function") throw errBadField("work", "withLock needs a function to run as its last argument");
  const hold = (await acquireLock(context, name, hasOptions ? (first as AnyLockOptions | undefined) : undefined)) as LockHold;
  // A function that does not expect values may have an optional second parameter of its own.
  const run = (): Promise<T> => (hasOptions ? work(hold, { values: hold.values }) : work(hold));
  trackTxns(hold);
  const result = await whileHeld(hold, run);
  // Work that has reentered the lock may yet commit.
  if (hold.isReleased) checkCommitted(hold, `withLock(${JSON.stringify(name)})`);
  return result;
}
