/** Leader elections, with one request per operation. See core/recipes/locks/election.ts. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { isQuorateError } from "../../core/errors.ts";
import { keepTrying } from "../../core/recipes/background-work.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { type Candidature, Leadership } from "../../core/recipes/locks/election.ts";
import { prefixOf, segmentOf } from "../../core/recipes/names.ts";
import { isUnavailable } from "../../core/recipes/retry.ts";
import type { LeaveOptions, AcquireOptions, WaitOptions } from "../../core/recipes/locks/acquisition.ts";
import { refuseOptions, refuseUnknown } from "../../core/recipes/unknown-options.ts";
import type { LeaseId } from "../../core/store/command.ts";
import { runOperation, withWaitTimeout } from "../operations/operation.ts";
import { callOf, pathWith } from "../wire/calls.ts";
import { alwaysRetried } from "../wire/request-id.ts";
import { type Resource, acquireOrQueue, releaseByLease, resumeAcquisition, acquireOrLeave } from "./acquisition.ts";
import { acquireSeparately } from "../session/shared-session.ts";
import { checkAcquireOptions } from "./entry-options.ts";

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
export async function campaign(context: RecipeContext, name: string, value: Bytes, options: AcquireOptions = {}): Promise<Leadership> {
  checkAcquireOptions("election.campaign", options, ["wait"]);
  return acquireSeparately(context, "elections", name, options, (own) =>
    withWaitTimeout(context, own, (given) =>
      runOperation("campaign", [context, name, value, given], (store) => acquireOrLeave(context, store, resourceOf(name, value), given)),
    ),
  );
}

/**
 * Like `campaign`, but returns a ticket on timeout. The candidate stays queued as long as its session is renewed. Another call with the
 * same session continues that candidature, so it can be used to check whether the session leads.
 */
export async function queueForElection(
  context: RecipeContext,
  name: string,
  value: Bytes,
  options: AcquireOptions = {},
): Promise<Leadership | Candidature> {
  checkAcquireOptions("election.join", options, ["wait"]);
  return runOperation("queueForElection", [context, name, value, options], (store) =>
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
  refuseUnknown("election.resume", options, ["wait", "signal"]);
  return runOperation("resumeCampaign", [context, name, lease, options], (store) =>
    resumeAcquisition(context, store, resourceOf(name), lease, options),
  );
}

/** Resigns or stops campaigning, given only the lease. Idempotent. */
export async function releaseCandidature(context: RecipeContext, name: string, lease: LeaseId, options: LeaveOptions = {}): Promise<void> {
  refuseUnknown("releaseCandidature", options, ["keepsLease"]);
  return runOperation("releaseCandidature", [context, name, lease, options], (store) =>
    releaseByLease(context, store, resourceOf(name), lease, options),
  );
}

/**
 * Transfers leadership to a waiting candidate. The leader and all candidates ahead of `to` leave the wait queue. Any that are still
 * campaigning rejoin at its end.
 * @throws QuorateError `conflict` if `to` is not a candidate, or the wait queue has changed
 */
export async function transferElection(context: RecipeContext, name: string, to: LeaseId): Promise<void> {
  refuseOptions("transferElection", arguments[3]);
  return runOperation("transferElection", [context, name, to], (store) =>
    store.call(callOf("POST", pathWith(`${resourceOf(name).at}/transfer`, { to }), undefined, undefined, alwaysRetried(context.host))),
  );
}

/**
 * Runs `work` while this client is the leader. Campaigns again if leadership is lost or transferred, or if `work` fails because the store is
 * unavailable, until `work` finishes as the leader or the signal fires. `work` should stop when `leadership.signal` fires.
 * @throws what else `work` throws while this client is the leader, and permanent errors of a campaign, such as the end of a given session
 */
export async function runAsLeader(
  context: RecipeContext,
  name: string,
  value: Bytes,
  work: (leadership: Leadership) => Promise<void>,
  options: AcquireOptions = {},
): Promise<void> {
  checkAcquireOptions("runAsLeader", options, ["wait"]);
  const { signal, session } = options;
  const ending = await keepTrying(context.host, { signal, isAwaited: () => true }, async (): Promise<PromiseSettledResult<void>> => {
    for (;;) {
      signal?.throwIfAborted();
      // No campaign can succeed with a session that has ended.
      if (session?.signal.aborted) return { status: "rejected", reason: session.signal.reason };
      const ended = await lead(context, await campaign(context, name, value, options), work);
      if (ended) return ended;
    }
  });
  if (ending?.status === "rejected") throw ending.reason as Error;
}

/**
 * Runs the work for one term.
 * @returns undefined if leadership was lost
 * @throws QuorateError if the work has failed because the store is unavailable
 */
async function lead(
  { host }: RecipeContext,
  leadership: Leadership,
  work: (leadership: Leadership) => Promise<void>,
): Promise<PromiseSettledResult<void> | undefined> {
  const startedMs = host.monotonicMs();
  try {
    leadership.session.check();
    await work(leadership);
    return leadership.signal.aborted ? undefined : { status: "fulfilled", value: undefined };
  } catch (reason) {
    if (leadership.signal.aborted) {
      if (!followsFromLoss(reason, leadership.signal)) {
        host.log?.("warn", `the work of ${leadership.key} has failed after its leadership had ended: ${String(reason)}`);
      }
      return undefined;
    }
    const hasOwnStoreFailed = (host.connection?.failedMs ?? Infinity) >= startedMs; // the work may also use another
    if (isUnavailable(reason) && hasOwnStoreFailed) throw reason;
    return { status: "rejected", reason };
  } finally {
    await leadership.resign();
  }
}

/** Whether an error only shows that the work has noticed the end of its term: by the signal, or because the store has refused a call. */
function followsFromLoss(error: unknown, signal: AbortSignal): boolean {
  const { name, cause } = Object(error) as Partial<Error>;
  return error === signal.reason || cause === signal.reason || name === "AbortError" || isQuorateError(error);
}
