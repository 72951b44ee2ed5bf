/**
 * Acquires locks, permits and leadership by long polling: the store waits on behalf of the client and responds with the grant. A longer
 * wait spans several requests and keeps its position in the wait queue.
 *
 * The client chooses the lease ID, so every request is idempotent. The response says when the store last renewed the lease, which
 * determines how long the hold is valid.
 */
import { type Bytes, toUint8Array } from "../../core/bytes/bytes.ts";
import { errHeld, isReason } from "../../core/errors.ts";
import { CLEAN_UP, cleanUp } from "../../core/recipes/clean-up.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { milliseconds, withUnit } from "../../core/recipes/durations.ts";
import type { Hold, WaitQueueEntry } from "../../core/recipes/session/hold.ts";
import { type Cancel, undoIfFailed, undoUnrenewed } from "../../core/recipes/session/undo.ts";
import { within } from "../../core/recipes/scope.ts";
import { Session, checkLease, leaseFor } from "../../core/recipes/session/session.ts";
import type { LeaveOptions, Ticket, AcquireOptions, WaitOptions } from "../../core/recipes/locks/acquisition.ts";
import type { LeaseId } from "../../core/store/command.ts";
import type { Call, OperationStore } from "../wire/wire.ts";
import { type CancellableRequest, cancellableRequest } from "../operations/cancel-request.ts";
import { mustLeave } from "./must-leave.ts";
import { type Query, callOf, pathWith } from "../wire/calls.ts";
import { operationStore, withWaitTimeout } from "../operations/operation.ts";
import { type Wait, type Waited, deadlineOf, poll, rejoining, waitedIn } from "../operations/polls.ts";
import { alwaysRetried } from "../wire/request-id.ts";
import { revokeWithMethod } from "../session/revoke-with.ts";

/** Describes a lock, semaphore or election to acquire. */
export interface Resource<Held extends Hold> {
  /** Description for errors, such as `the lock "deploy"`. */
  readonly what: string;
  /** API path, such as `/v1/locks/deploy`. */
  readonly at: string;
  /** Prefix of the resource's keys. */
  readonly prefix: Bytes;
  /** Appended to `at` to join the wait queue. */
  readonly join?: string;
  /** Appended to the path of a lease to continue waiting. */
  readonly wait?: string;
  readonly query?: Query;
  readonly body?: Bytes;
  /** Additional keys that belong to a wait-queue entry. */
  readonly beside?: (lease: LeaseId) => readonly Bytes[];
  readonly held: (context: RecipeContext, entry: WaitQueueEntry, fence: number) => Held;
}

interface HoldMessage {
  readonly lease: LeaseId;
  readonly key: string;
  readonly fence: number;
  /** Ends with the revision at which the key was created. */
  readonly guard: string;
  readonly ttl: number;
}

type AcquireResponse = Waited & (HoldMessage | Ticket);

/** Sends the next request of an acquisition. */
type Send = (waitMs: number, isLast: boolean, signal: AbortSignal | undefined) => Promise<AcquireResponse>;

/** Per second of TTL: the age beyond which a grant could expire before its first renewal. */
const LATE_MS = 400;
/** The store measures a wait with its own clock. As for a TTL, that of this process may be slower by a tenth. */
const CLOCK_RATE_MIN = 0.9;
/** Per second of TTL: the health-check interval. The member renews a waiter's lease, so failover must happen before that expires. */
const CHECK_MS = 200;
/** Longest wait of a request behind a load balancer. If its member vanishes, it times out before a lease with the default TTL expires. */
const BALANCED_POLL_MS = 4_000;
/** With many waiters, the requests get longer instead, so that a process sends at most 50 of them a second. */
const POLL_MS_PER_WAITER = 20;
/**
 * Beyond this many acquisitions in progress, each waits with its first request. Long polls start at a limited rate, so the leases of more
 * could expire before their second request.
 */
const TRIES_FIRST_MAX = 512;

/**
 * Waits for a resource, and leaves the wait queue on timeout.
 * @throws QuorateError `held` on timeout; `sessionLost`, `badField`; the signal's reason
 */
export function acquireOrLeave<Held extends Hold>(
  context: RecipeContext,
  store: OperationStore,
  resource: Resource<Held>,
  options: AcquireOptions,
): Promise<Held> {
  return rejoining(context, options, (untilMs) => waitFor(context, store, resource, { ...options, untilMs }, false)) as Promise<Held>;
}

/** Like `acquireOrLeave`, but on timeout stays queued as long as the session is renewed. */
export function acquireOrQueue<Held extends Hold, Waiting extends Ticket>(
  context: RecipeContext,
  store: OperationStore,
  resource: Resource<Held>,
  options: AcquireOptions,
): Promise<Held | Waiting> {
  const wait = (given: AcquireOptions) =>
    rejoining(context, given, (untilMs) => waitFor(context, store, resource, { ...given, untilMs }, true));
  return withWaitTimeout(context, options, wait) as Promise<Held | Waiting>;
}

async function waitFor<Held extends Hold>(
  context: RecipeContext,
  store: OperationStore,
  resource: Resource<Held>,
  options: AcquireOptions & { readonly untilMs: number },
  staysQueued: boolean,
): Promise<Held | Ticket> {
  const { session, id, signal, wait, untilMs } = options;
  session?.check();
  signal?.throwIfAborted();
  const { lease, ttlSeconds } = leaseFor(context, options);
  const { prefix } = resource;
  const { host } = context;
  const deadline = milliseconds(wait ?? 0, "wait") === 0 ? Infinity : untilMs;
  const checkMs = ttlSeconds * CHECK_MS;
  const load = operationStore(context)?.load ?? { acquisitions: 0 };
  let requests = 0;
  /** The latest request that joins the wait queue. Until it has a response, it is repeated as it was, so that the store recognizes it. */
  let joining: (CancellableRequest & { readonly queue: boolean; isAnswered: boolean }) | undefined;
  const send: Send = async (waitMs, isLast, over) => {
    const { at, join = "", query, body } = resource;
    if (joining?.isAnswered !== false) {
      requests++;
      const leaves = isLast && !staysQueued;
      // The last request joins again, which finds the same entry, because only its refusal names the holder.
      if (joining && !leaves) return store.call({ ...waitCall(resource, lease, waitMs), checkMs }, over);
      joining = { ...cancellableRequest(context, store, at), queue: !leaves, isAnswered: false };
    }
    const { headers, queue } = joining;
    // Without any wait it would be a try, whose refusal keeps the entry of an earlier request.
    const pollMs = queue || deadline === Infinity ? waitMs : Math.max(1, waitMs);
    const path = pathWith(at + join, { id: lease, ttl: `${ttlSeconds}s`, ...query, wait: withUnit(pollMs), queue });
    const more = { headers, checkMs, batchable: true, ...(body !== undefined && { body: toUint8Array(body) }) };
    const response = await store.call(callAt(path, pollMs, { ...more, lane: requests > 1 ? "renew" : "acquire" }), over);
    joining.isAnswered = true;
    return response;
  };
  const cancelAfter = (error: unknown): Cancel | undefined => {
    const isHeldBySession = session?.listClaims(prefix).some((key) => key !== prefix) ?? false;
    const source = session ? "session" : id === undefined ? "generated" : "id";
    if (!mustLeave({ error, lease: source, requests, isHeldBySession })) return undefined;
    if (joining === undefined) return undefined;
    const { isAnswered, cancel } = joining;
    return async () => isAnswered || (await cancel()) || requests > 1;
  };
  const acquire = async (over: AbortSignal | undefined): Promise<Held | Ticket> => {
    // Only a request that does not wait can be batched. If the resource is not free, it joins the wait queue, and the next one waits.
    const triesFirst = load.acquisitions <= TRIES_FIRST_MAX && operationStore(context)?.expectCall?.();
    const found = await untilGranted(context, store, resource, { untilMs, signal: over, triesFirst }, send, session, id !== undefined);
    if (staysQueued || !("position" in found)) return found;
    await releaseByLease(context, store, resource, lease, { keepsLease: session !== undefined }, true);
    throw errHeld(resource.what);
  };
  let isLate = false;
  const failed = (error: unknown): Cancel | undefined => {
    // At the timeout, a duplicate of the request may have removed the entry first.
    const isAborted = signal?.aborted || session?.signal.aborted;
    isLate = !staysQueued && !isAborted && isReason(error, "sessionLost") && host.monotonicMs() >= deadline;
    return cancelAfter(error);
  };
  load.acquisitions++;
  try {
    if (session === undefined) return await acquire(signal);
    return await undoIfFailed(
      context,
      { session, prefix, signal },
      () => within(host, [signal, session.signal], undefined, acquire),
      failed,
    );
  } catch (error) {
    // Only for a lease that this call has generated. A release by name would keep it if its entry is already gone.
    const revoke = (): Promise<void> => context.store.revoke(lease, CLEAN_UP);
    const cancel = session ? undefined : failed(error);
    if (cancel) await undoUnrenewed(context, ttlSeconds, async () => (await cancel()) && revoke());
    // The store has removed the entry, but revokes only a lease that the same request has granted.
    const hasSpareLease = requests > 1 && joining?.queue === false && (session ?? id) === undefined && isReason(error, "held");
    if (hasSpareLease) await cleanUp(context, revoke());
    throw isLate ? errHeld(resource.what) : error;
  } finally {
    load.acquisitions--;
  }
}

/** Resumes the wait or the hold of another process, and renews it. @throws QuorateError `sessionLost` */
export async function resumeAcquisition<Held extends Hold, Waiting extends Ticket>(
  context: RecipeContext,
  store: OperationStore,
  resource: Resource<Held>,
  lease: LeaseId,
  options: WaitOptions,
): Promise<Held | Waiting> {
  checkLease(lease);
  const send: Send = (waitMs, _, signal) => store.call(waitCall(resource, lease, waitMs), signal);
  const resume = ({ wait, signal }: WaitOptions) =>
    untilGranted(context, store, resource, { untilMs: deadlineOf(context, wait), signal }, send);
  return withWaitTimeout(context, options, resume) as Promise<Held | Waiting>;
}

/** Changes the mode of a hold. @param action appended to the path of the lease @throws QuorateError `sessionLost`, `conflict` */
export async function changeHold<Held extends Hold>(
  context: RecipeContext,
  store: OperationStore,
  resource: Resource<Held>,
  lease: LeaseId,
  action: string,
): Promise<Held> {
  const call = callAt(`${resource.at}/${checkLease(lease)}/${action}`, 0, { lane: "renew" });
  return untilGranted(context, store, resource, { untilMs: -Infinity }, () => store.call(call)) as Promise<Held>;
}

/**
 * Long-polls until the resource is granted or the wait times out.
 * @param shared the session, if the hold does not get one of its own
 * @param mayBeShared see `Session.mayBeShared`
 * @throws QuorateError `sessionLost` if the grant has expired when its response arrives
 */
async function untilGranted<Held extends Hold>(
  context: RecipeContext,
  store: OperationStore,
  { beside, held }: Resource<Held>,
  { untilMs, signal, triesFirst }: Wait & { readonly triesFirst?: boolean | undefined },
  send: Send,
  shared?: Session,
  mayBeShared = true,
): Promise<Held | Ticket> {
  let ticket: Ticket | undefined;
  const request = async (waitMs: number, isLast: boolean, firstMs: number): Promise<Held | undefined> => {
    let sentMs = firstMs;
    let response = await send(waitMs, isLast, signal);
    const nowMs = context.host.monotonicMs();
    // The response is late or replayed. Another request renews the lease.
    if (!shared && "fence" in response && nowMs - sentMs - response.waitedMs * CLOCK_RATE_MIN > response.ttl * LATE_MS) {
      sentMs = nowMs;
      response = await send(0, false, signal);
    }
    if ("position" in response) {
      ticket = response;
      return undefined;
    }
    const { lease, key, fence, guard, ttl, waitedMs } = response;
    const session = shared ?? Session.renewedAt(context, { lease, ttlSeconds: ttl }, sentMs + waitedMs * CLOCK_RATE_MIN);
    if (!shared) session.mayBeShared = mayBeShared;
    session.check();
    return held(
      context,
      {
        session,
        ownSession: !shared,
        key: key as Bytes,
        created: createdIn(guard),
        beside: beside?.(lease) ?? [],
        ...revokeWithMethod(context, store, session),
      },
      fence,
    );
  };
  const longestMs = (): number => {
    if (triesFirst && !ticket) return 0;
    const server = operationStore(context);
    if (!server?.needsShortPolls?.()) return Infinity;
    return Math.max(BALANCED_POLL_MS, (server.load?.acquisitions ?? 0) * POLL_MS_PER_WAITER);
  };
  const granted = await poll(context, { untilMs, signal, longestMs }, request);
  return granted ?? ticket!;
}

/** The revision at which the key of a hold was created. @param guard see `guardOf` */
export function createdIn(guard: string): number {
  return Number(guard.slice(guard.lastIndexOf("@") + 1));
}

function waitCall({ at, wait = "" }: Resource<Hold>, lease: LeaseId, waitMs: number): Call<AcquireResponse> {
  return callAt(pathWith(`${at}/${lease}${wait}`, { wait: withUnit(waitMs) }), waitMs, { lane: "renew" });
}

function callAt(path: string, waitMs: number, more?: Partial<Call<AcquireResponse>>): Call<AcquireResponse> {
  return callOf("POST", path, undefined, undefined, { waitMs, decode: waitedIn<AcquireResponse>, ...more });
}

/** Releases a hold or leaves the wait queue, given only the lease. Idempotent. */
export function releaseByLease(
  { host }: RecipeContext,
  store: OperationStore,
  { at }: Pick<Resource<Hold>, "at">,
  lease: LeaseId,
  { keepsLease }: LeaveOptions,
  isCleanUp = false,
): Promise<void> {
  return store.call(
    callOf("DELETE", pathWith(`${at}/${lease}`, { keep: keepsLease }), undefined, undefined, {
      ...alwaysRetried(host),
      lane: "release",
      isCleanUp,
      batchable: true,
    }),
  );
}
