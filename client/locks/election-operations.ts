/** Leader elections, with one request per operation. See core/recipes/locks/election.ts. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { isReason } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { type Candidature, Leadership } from "../../core/recipes/locks/election.ts";
import { prefixOf, segmentOf } from "../../core/recipes/names.ts";
import { isTransient } from "../../core/recipes/retry.ts";
import type { LeaveOptions, AcquireOptions, WaitOptions } from "../../core/recipes/locks/acquisition.ts";
import type { LeaseId } from "../../core/store/command.ts";
import * as local from "../operations/recipes-here.ts";
import { runOperation, callOf, withWaitTimeout, pathWith } from "../operations/operation.ts";
import { requestId } from "../operations/request-id.ts";
import { type Resource, acquireOrQueue, releaseByLease, resumeAcquisition, acquireOrLeave } from "./acquisition.ts";
import { acquireSeparately } from "../session/shared-session.ts";

function resourceOf(name: string, body?: Bytes): Resource<Leadership> {
  return {
    what: `the leadership of ${JSON.stringify(name)}`,
    prefix: prefixOf("elections", name),
    at: `/v1/elections/${segmentOf(name)}`,
    ...(body !== undefined && { body }),
    held: (context, entry) => new Leadership(context, entry),
  };
}

/**
 * Waits until this client is the leader. Another call with the same `id` continues the same candidature, with the value it
 * already has.
 * @throws QuorateError `held` on timeout, `sessionLost`, `badField`; the signal's reason
 */
export function campaign(context: RecipeContext, name: string, value: Bytes, options: AcquireOptions = {}): Promise<Leadership> {
  return acquireSeparately(context, "elections", name, options, (own) =>
    withWaitTimeout(context, own, (given) =>
      runOperation("campaign", local.campaign, [context, name, value, given], (store) =>
        acquireOrLeave(context, store, resourceOf(name, value), given),
      ),
    ),
  );
}

/**
 * Like `campaign`, but returns a ticket on timeout. The candidate stays queued as long as its session is renewed. Another call with the
 * same session continues that candidature, so it can be used to check whether the session leads.
 */
export function queueForElection(
  context: RecipeContext,
  name: string,
  value: Bytes,
  options: AcquireOptions = {},
): Promise<Leadership | Candidature> {
  return runOperation("queueForElection", local.queueForElection, [context, name, value, options], (store) =>
    acquireOrQueue(context, store, resourceOf(name, value), options),
  );
}

/** Continues a candidature by its lease, and renews it. @throws QuorateError `sessionLost` if it no longer exists */
export function resumeCampaign(
  context: RecipeContext,
  name: string,
  lease: LeaseId,
  options: WaitOptions = {},
): Promise<Leadership | Candidature> {
  return runOperation("resumeCampaign", local.resumeCampaign, [context, name, lease, options], (store) =>
    resumeAcquisition(context, store, resourceOf(name), lease, options),
  );
}

/** Resigns or stops campaigning, given only the lease. Idempotent. */
export function releaseCandidature(context: RecipeContext, name: string, lease: LeaseId, options: LeaveOptions = {}): Promise<void> {
  return runOperation("releaseCandidature", local.releaseCandidature, [context, name, lease, options], (store) =>
    releaseByLease(context, store, resourceOf(name), lease, options),
  );
}

/**
 * Transfers leadership to a waiting candidate. The leader and all candidates ahead of `to` leave the wait queue. Any that are still
 * campaigning rejoin at its end.
 * @throws QuorateError `conflict` if `to` is not a candidate, or the wait queue has changed
 */
export function transferElection(context: RecipeContext, name: string, to: LeaseId): Promise<void> {
  return runOperation("transferElection", local.transferElection, [context, name, to], (store) =>
    store.call(callOf("POST", pathWith(`${resourceOf(name).at}/transfer`, { to }), undefined, undefined, requestId(context.host))),
  );
}

/**
 * Runs `work` while this client is the leader. If leadership is lost or transferred, campaigns again, until `work` finishes as the leader
 * or the signal fires. `work` should stop when `leadership.signal` fires.
 * @throws what `work` throws while this client is the leader, and permanent errors of a campaign
 */
export async function runAsLeader(
  context: RecipeContext,
  name: string,
  value: Bytes,
  work: (leadership: Leadership) => Promise<void>,
  options: Pick<AcquireOptions, "ttl" | "signal"> = {},
): Promise<void> {
  const { host } = context;
  const { signal } = options;
  while (!signal?.aborted) {
    const leadership = await undefinedIfAborted(campaign(context, name, value, options).catch(nullIfTransient), signal);
    if (leadership === undefined) return;
    if (leadership === null) {
      await undefinedIfAborted(host.sleep(1_000 + 4 * host.randomBytes(1)[0]!, signal), signal);
      continue;
    }
    leadership.session.beforeRenewal = undefined; // it is released after the work, however long that takes
    try {
      leadership.session.check();
      await work(leadership);
      if (!leadership.signal.aborted) return;
    } catch (error) {
      if (!leadership.signal.aborted) throw error;
    } finally {
      await leadership.resign();
    }
  }
}

function nullIfTransient(error: unknown): null {
  if (isTransient(error) || isReason(error, "sessionLost")) return null;
  throw error;
}

/** Returns the result, or undefined if the signal fired first. */
async function undefinedIfAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    if (signal?.aborted) return undefined;
    throw error;
  }
}
