/** Read-write locks, acquired and released with one request each. See core/recipes/locks/rwlock.ts. */
import { type Bytes, ascii } from "../../core/bytes/bytes.ts";
import { errBadField, errConflict, isReason } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { type HoldJson, type WaitQueueEntry, guardOf } from "../../core/recipes/session/hold.ts";
import { prefixOf, segmentOf } from "../../core/recipes/names.ts";
import { ReadHold, type RwMode, type RwOptions, type RwTicket, WriteHold } from "../../core/recipes/locks/rwlock.ts";
import { type LeaveOptions, type WaitOptions, entryGone } from "../../core/recipes/locks/acquisition.ts";
import type { LeaseId } from "../../core/store/command.ts";
import { runOperation, withWaitTimeout } from "../operations/operation.ts";
import { callOf } from "../wire/calls.ts";
import { takeOver } from "../session/hold.ts";
import { type Resource, changeHold, createdIn, acquireOrQueue, releaseByLease, resumeAcquisition, acquireOrLeave } from "./acquisition.ts";
import { acquireSeparately } from "../session/shared-session.ts";
import { refuseOptions, refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { checkAcquireOptions } from "./entry-options.ts";

function resourceOf(name: string, mode?: RwMode, { owner }: RwOptions = {}): Resource<ReadHold | WriteHold> {
  return {
    what: `the lock ${JSON.stringify(name)}`,
    prefix: prefixOf("rw", name),
    at: `/v1/rwlocks/${segmentOf(name)}`,
    join: `/${mode}`,
    wait: "/wait",
    query: { owner },
    beside: (lease) => [ascii(`${prefixOf("rw", name)}s/${lease}`)],
    // The last letter of the key is the mode.
    held: (context, entry, fence) =>
      entry.key.endsWith("r") ? new ReadHold(context, entry, fence) : new WriteHold(context, entry, fence, toReader),
  };
}

/**
 * Like `acquireSeparately`, but refuses an upgrade or a nested read, which would wait for itself.
 * @throws QuorateError `conflict` if the session holds the lock in the other mode
 */
async function acquireInMode<T extends ReadHold | WriteHold | RwTicket>(
  context: RecipeContext,
  name: string,
  mode: RwMode,
  options: RwOptions,
  acquire: (options: RwOptions) => Promise<T>,
): Promise<T> {
  checkAcquireOptions(`rwlock.${mode}`, options, ["wait", "owner"]);
  const { session } = options;
  session?.check();
  if (session?.listClaims(prefixOf("rw", name)).some((key) => key.endsWith(mode === "read" ? "w" : "r")))
    throw errConflict(`this session already holds the lock ${JSON.stringify(name)} in the other mode`, { lease: session.id });
  return acquireSeparately(context, "rw", name, options, acquire);
}

/** Downgrades a writer's entry to a reader's. @throws QuorateError `sessionLost` */
function toReader(context: RecipeContext, entry: WaitQueueEntry): Promise<WaitQueueEntry> {
  return runOperation("toReader", [context, entry], async (store) => {
    const { session, key, created, ownSession } = entry;
    session.check();
    const path = `/v1/rwlocks/${key.split("/")[3]}/${session.id}/downgrade`;
    const call = callOf<{ key: Bytes; guard: string }>("POST", path, "guard", undefined, {
      headers: { "quorate-guard": guardOf(key, created) },
    });
    try {
      const reader = await store.call(call, session.signal);
      return { ...entry, key: reader.key, created: createdIn(reader.guard) };
    } catch (error) {
      throw isReason(error, "staleHolder") || isReason(error, "sessionLost") ? entryGone(session, ownSession) : error;
    }
  });
}

const WRITER_KEY = /^\/quorate\/rw\/.*w$/;

/** Takes over a lock that another process holds for writing. @throws QuorateError `sessionLost`; `badField` for any other hold */
export async function resumeWrite(context: RecipeContext, hold: HoldJson, signal?: AbortSignal): Promise<WriteHold> {
  refuseOptions("resumeWrite", signal, arguments[3]);
  // `takeOver` explains input that has no key.
  const key = (hold as Partial<HoldJson> | undefined)?.key;
  if (typeof key === "string" && !WRITER_KEY.test(key))
    throw errBadField("hold", "resumeWrite needs the hold of a writer: pass any other to resume");
  return new WriteHold(context, await takeOver(context, hold, signal), Number(hold.fence), toReader);
}

/**
 * Waits for a lock and acquires it for reading. Another call with the same `id` returns the same hold.
 * @throws QuorateError `held` on timeout; `conflict` if the session holds the lock for writing; `sessionLost`, `badField`
 */
export function acquireRead(context: RecipeContext, name: string, options: RwOptions = {}): Promise<ReadHold> {
  return acquireInMode(context, name, "read", options, (own) =>
    withWaitTimeout(context, own, (given) =>
      runOperation("acquireRead", [context, name, given], (store) => acquireOrLeave(context, store, resourceOf(name, "read", own), given)),
    ),
  );
}

/** Waits for a lock and acquires it for writing. Otherwise the same as `acquireRead`. */
export function acquireWrite(context: RecipeContext, name: string, options: RwOptions = {}): Promise<WriteHold> {
  return acquireInMode(context, name, "write", options, (own) =>
    withWaitTimeout(context, own, (given) =>
      runOperation(
        "acquireWrite",
        [context, name, given],
        (store) => acquireOrLeave(context, store, resourceOf(name, "write", own), given) as Promise<WriteHold>,
      ),
    ),
  );
}

/** Like `acquireRead` and `acquireWrite`, but returns a ticket on timeout. The client stays queued as long as its session is renewed. */
export function queueForRw(
  context: RecipeContext,
  name: string,
  mode: RwMode,
  options: RwOptions = {},
): Promise<ReadHold | WriteHold | RwTicket> {
  return acquireInMode(context, name, mode, options, (own) =>
    runOperation("queueForRw", [context, name, mode, own], (store) =>
      acquireOrQueue<ReadHold | WriteHold, RwTicket>(context, store, resourceOf(name, mode, own), own),
    ),
  );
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
  refuseUnknown("rwlock.resume", options, ["wait", "signal"]);
  return runOperation("resumeRw", [context, name, lease, options], (store) =>
    resumeAcquisition<ReadHold | WriteHold, RwTicket>(context, store, resourceOf(name), lease, options),
  );
}

/** Releases a lock or leaves its wait queue, given only the lease. Idempotent. */
export async function releaseRw(context: RecipeContext, name: string, lease: LeaseId, options: LeaveOptions = {}): Promise<void> {
  refuseUnknown("releaseRw", options, ["keepsLease"]);
  return runOperation("releaseRw", [context, name, lease, options], (store) =>
    releaseByLease(context, store, resourceOf(name), lease, options),
  );
}

/**
 * Turns the writer with this lease into a reader. @throws QuorateError `conflict` if it does not hold the lock for writing; `sessionLost`
 */
export async function downgradeRw(context: RecipeContext, name: string, lease: LeaseId): Promise<ReadHold> {
  refuseOptions("downgradeRw", arguments[3]);
  return runOperation("downgradeRw", [context, name, lease], (store) => changeHold(context, store, resourceOf(name), lease, "downgrade"));
}
