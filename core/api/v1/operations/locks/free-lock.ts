/**
 * Acquires a lock that is free, with one command: a transaction that grants the lease, writes the holder's key and records the request.
 * Only a caller that has to wait needs a session on the member (core/recipes/locks/acquisition.ts).
 */
import type { Bytes } from "../../../../bytes/bytes.ts";
import { errSessionLost, isReason } from "../../../../errors.ts";
import { CLEAN_UP } from "../../../../recipes/clean-up.ts";
import { holdTtlSeconds } from "../../../../recipes/durations.ts";
import { lockHolder } from "../../../../recipes/locks/lock.ts";
import { FIRST, isEmpty, waitQueueKey } from "../../../../recipes/locks/wait-queue.ts";
import { prefixOf } from "../../../../recipes/names.ts";
import { keysUnder, putOp, readOf } from "../../../../recipes/requests.ts";
import { mayHaveSucceeded, withRetries } from "../../../../recipes/retry.ts";
import { checkLease, randomLease } from "../../../../recipes/session/session.ts";
import { undoUnrenewed } from "../../../../recipes/session/undo.ts";
import { ownerValue } from "../../../../recipes/stored.ts";
import type { KeyValue, LeaseId, TxnExtras } from "../../../../store/command.ts";
import type { Call } from "../../framework/operation.ts";
import type { AcquireQuery, Grant } from "./holding.ts";

type LockCall = Call<{ readonly name: string }, AcquireQuery>;

/** Where and how long a request would hold its lock. */
interface Wanted {
  readonly prefix: Bytes;
  readonly key: Bytes;
  readonly lease: LeaseId;
  readonly ttlSeconds: number;
}

/** The prefixes of the locks for which this member has such a command in progress. A second one could only fail. */
const newPending = (): Set<Bytes> => new Set();

/**
 * @param isLastTry whether the caller is refused otherwise. Stale data may send a caller to the wait queue, but must not refuse it
 * @returns undefined if another lease holds the lock; nothing was written
 * @throws QuorateError `badField`, `sessionLost`, and as `Store.txn`
 */
export async function acquireIfFree(call: LockCall, isLastTry: boolean): Promise<Grant | undefined> {
  const { params, query, context, services } = call;
  // A replayed request must find its entry, and may not grant its lease again.
  if (context.store.isMember !== true) return undefined;
  const prefix = prefixOf("locks", params.name);
  const lease = query.id === undefined ? randomLease(context) : checkLease(query.id);
  const wanted = { prefix, key: waitQueueKey(prefix, lease), lease, ttlSeconds: holdTtlSeconds(query.ttl) };
  const pending = services.member.store.locals.get(newPending);
  const holder = localHolder(call, prefix);
  if (!isLastTry && (holder !== undefined || pending.has(prefix))) return undefined;
  if (holder !== undefined && holder.lease !== lease && ((await lockHolder(context, params.name))?.lease ?? lease) !== lease)
    return undefined;
  pending.add(prefix);
  try {
    return await (query.id === undefined ? acquireWithRandomLease(call, wanted) : withRetries(context, () => propose(call, wanted)));
  } finally {
    pending.delete(prefix);
  }
}

/** @param hasLease whether the lease exists, as that of a shared session does. It is then renewed first */
async function propose(
  call: LockCall,
  wanted: Wanted,
  hasLease = call.services.member.store.lease(wanted.lease) !== undefined,
): Promise<Grant | undefined> {
  const { context, store, query } = call;
  const { prefix, key, lease, ttlSeconds } = wanted;
  const renewedAt = context.host.monotonicMs();
  if (hasLease) await store.grant(lease, ttlSeconds);
  const extras: TxnExtras = {
    ...(!hasLease && { grants: [{ id: lease, ttlSeconds: Math.max(ttlSeconds, store.minLeaseTtlSeconds) }] }),
    ...(context.recorder && { records: [context.recorder.record(key)] }),
  };
  const success = [putOp(key, ownerValue(context, { owner: query.owner }), lease)];
  try {
    const { succeeded, revision } = await store.txn({ compare: [isEmpty(prefix)], success, failure: [], extras });
    // An earlier attempt with this lease may hold it.
    const holder = succeeded ? { key, createRevision: revision } : localHolder(call, prefix);
    if (holder?.key !== key) return undefined;
    const created = holder.createRevision;
    return { lease, key, created, fence: created, ttlSeconds, renewedAt, isNewLease: succeeded && !hasLease };
  } catch (error) {
    if (isReason(error, "leaseExists")) return propose(call, wanted, true);
    throw isReason(error, "leaseNotFound") ? errSessionLost("its lease expired or was revoked", { lease }) : error;
  }
}

/** A client that gets no reply cannot release a lease that it has not chosen. */
async function acquireWithRandomLease(call: LockCall, wanted: Wanted): Promise<Grant | undefined> {
  const { context, store, signal } = call;
  const revoke = (): Promise<void> => undoUnrenewed(context, wanted.ttlSeconds, () => store.revoke(wanted.lease, CLEAN_UP));
  const grant = await withRetries(context, () => propose(call, wanted)).catch(async (error: unknown) => {
    if (mayHaveSucceeded(error)) await revoke();
    throw error;
  });
  if (grant !== undefined && signal.aborted) await revoke();
  signal.throwIfAborted(); // if the server stops, the client still gets the reply
  return grant;
}

/** By this member's data, and without a permission check. */
function localHolder({ services }: LockCall, prefix: Bytes): KeyValue | undefined {
  return services.member.store.range(readOf(keysUnder(prefix), FIRST)).kvs[0];
}
