/** Permits of semaphores, acquired and returned with one request each. See core/recipes/locks/semaphore.ts. */
import { ascii } from "../../core/bytes/bytes.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { Hold } from "../../core/recipes/session/hold.ts";
import { prefixOf, segmentOf } from "../../core/recipes/names.ts";
import type { SemaphoreOptions, SemaphoreTicket } from "../../core/recipes/locks/semaphore.ts";
import type { LeaveOptions, WaitOptions } from "../../core/recipes/locks/acquisition.ts";
import type { LeaseId } from "../../core/store/command.ts";
import { runOperation, withWaitTimeout } from "../operations/operation.ts";
import { unless } from "../wire/calls.ts";
import { type Resource, acquireOrQueue, releaseByLease, resumeAcquisition, acquireOrLeave } from "./acquisition.ts";
import { acquireSeparately } from "../session/shared-session.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { checkAcquireOptions } from "./entry-options.ts";

function resourceOf(name: string, { permits, limit, owner }: SemaphoreOptions = {}): Resource<Hold> {
  return {
    what: `the semaphore ${JSON.stringify(name)}`,
    prefix: prefixOf("sem", name),
    at: `/v1/semaphores/${segmentOf(name)}`,
    query: { permits, limit, owner },
    beside: (lease) => [ascii(`${prefixOf("sem", name)}s/${lease}`)],
    held: (context, entry, fence) => new Hold(context, entry, fence),
  };
}

/**
 * Waits for permits and acquires them. Another call with the same `id` returns the same hold.
 * @throws QuorateError `held` on timeout; `conflict` if the limit is different, too low, or not set; `sessionLost`, `badField`
 */
export async function acquirePermits(context: RecipeContext, name: string, options: SemaphoreOptions = {}): Promise<Hold> {
  checkAcquireOptions("acquirePermits", options, ["wait", "owner", "permits", "limit"]);
  return acquireSeparately(context, "sem", name, options, (own) =>
    withWaitTimeout(context, own, (given) =>
      runOperation("acquirePermits", [context, name, given], (store) => acquireOrLeave(context, store, resourceOf(name, own), given)),
    ),
  );
}

/** Acquires permits without waiting. Returns null if too few are free or other clients are waiting. */
export async function tryPermits(context: RecipeContext, name: string, options: SemaphoreOptions = {}): Promise<Hold | null> {
  checkAcquireOptions("tryPermits", options, ["owner", "permits", "limit"]);
  return acquireSeparately(context, "sem", name, options, (own) =>
    runOperation("tryPermits", [context, name, own], (store) =>
      unless("held", acquireOrLeave(context, store, resourceOf(name, own), { ...own, wait: 0 }), null),
    ),
  );
}

/** Like `acquirePermits`, but returns a ticket on timeout. The client stays queued as long as its session is renewed. */
export async function queueForPermits(
  context: RecipeContext,
  name: string,
  options: SemaphoreOptions = {},
): Promise<Hold | SemaphoreTicket> {
  checkAcquireOptions("queueForPermits", options, ["wait", "owner", "permits", "limit"]);
  return acquireSeparately(context, "sem", name, options, (own) =>
    runOperation("queueForPermits", [context, name, own], (store) =>
      acquireOrQueue<Hold, SemaphoreTicket>(context, store, resourceOf(name, own), own),
    ),
  );
}

/**
 * Resumes a hold or a ticket by its lease, and renews it. A ticket continues to wait.
 * @throws QuorateError `sessionLost` if it no longer exists
 */
export async function resumePermits(
  context: RecipeContext,
  name: string,
  lease: LeaseId,
  options: WaitOptions = {},
): Promise<Hold | SemaphoreTicket> {
  refuseUnknown("semaphore.resume", options, ["wait", "signal"]);
  return runOperation("resumePermits", [context, name, lease, options], (store) =>
    resumeAcquisition<Hold, SemaphoreTicket>(context, store, resourceOf(name), lease, options),
  );
}

/** Releases permits or leaves the wait queue, given only the lease. Idempotent. */
export async function releasePermits(context: RecipeContext, name: string, lease: LeaseId, options: LeaveOptions = {}): Promise<void> {
  refuseUnknown("releasePermits", options, ["keepsLease"]);
  return runOperation("releasePermits", [context, name, lease, options], (store) =>
    releaseByLease(context, store, resourceOf(name), lease, options),
  );
}
