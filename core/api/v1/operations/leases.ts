/** Operations for leases. */
import * as z from "zod";
import { EMPTY, ascii } from "../../../bytes/bytes.ts";
import { type ErrorDetails, errBadField, errLeaseNotFound, errStaleHolder, isReason } from "../../../errors.ts";
import { extrasOp, oneKey, recordOps, txnOf } from "../../../recipes/requests.ts";
import { randomLease } from "../../../recipes/session/session.ts";
import type { Compare, LeaseId, Operation } from "../../../store/command.ts";
import { LazyLease } from "../../../store/lease/lease-keys.ts";
import { mayBeInternalId } from "../../../store/lease/lease-table.ts";
import { ONE_COMMAND } from "../../../store/sessions.ts";
import type { ApiReply } from "../../http/exchange.ts";
import { recordStart } from "../idempotency/start-revision.ts";
import { conditionHeaders, conditionsOf } from "../framework/conditions.ts";
import { durationField, leaseParam } from "../framework/fields.ts";
import { LazyList, lazyJson, longJson } from "../framework/long-json.ts";
import { type Call, operation } from "../framework/operation.ts";
import { pastChanges } from "../history/past-changes.ts";
import { empty, json } from "../framework/reply.ts";
import { bytesOut } from "../framework/wire.ts";
import { bytesToJson } from "../../../values/bytes-to-json.ts";
import type { Steps } from "../../../flow/steps.ts";
import { releaseOnlyHold } from "../../../recipes/session/revocation.ts";
import { GROUPS } from "./operation-groups.ts";
import { timestampMs } from "../../../recipes/timestamps.ts";

/** Clock skew between members can be this large, so a smaller difference does not order two events. */
const CLOCK_SKEW_MS_MAX = 1_000;

const leaseOut = z.object({ lease: z.string(), ttl: z.int().describe("In seconds.") });
const params = z.object({ lease: leaseParam });
const guardHeader = conditionHeaders.pick({ "quorate-guard": true });

const grant = operation("POST", "/v1/leases", () => ({
  group: GROUPS.leases,
  summary: "Creates a lease.",
  description: "A repeated request with the same ID and time to live renews the lease instead.",
  body: z.strictObject({ id: leaseParam.optional(), ttl: durationField }),
  replies: { 201: { description: "The lease is created.", schema: leaseOut } },
  replay: ({ body }, { note }) => granted(note, body.ttl),
  handle: async ({ body: { id, ttl }, context, store }) => {
    const seconds = Math.ceil(ttl / 1_000);
    if (seconds < 1) throw errBadField("ttl", "ttl: must be at least 1s");
    const lease = id ?? randomLease(context);
    if (context.recorder !== undefined) {
      const grants = [{ id: lease, ttlSeconds: Math.max(seconds, store.minLeaseTtlSeconds) }];
      try {
        await store.txn(txnOf([], [extrasOp({ grants }), ...recordOps(context, ascii(lease))]));
        return granted(lease, ttl);
      } catch (error) {
        if (!isReason(error, "leaseExists")) throw error;
      }
    }
    await store.grant(lease, seconds);
    return granted(lease, ttl);
  },
}));

function granted(lease: LeaseId, ttlMs: number): ApiReply {
  return json(201, { lease, ttl: Math.ceil(ttlMs / 1_000) }, undefined, { location: `/v1/leases/${lease}` });
}

const renew = operation("PUT", "/v1/leases/{lease}", () => ({
  group: GROUPS.leases,
  repeat: "none",
  isRenewal: true,
  summary: "Renews a lease.",
  params,
  headers: guardHeader,
  replies: { 200: { description: "The lease is renewed.", schema: leaseOut } },
  handle: async (call) => {
    const { params, headers, store, member, context, services } = call;
    const { lease } = params;
    const { compares } = conditionsOf(headers, EMPTY, () => timestampMs(context.host));
    if (compares.length > 0 && !(await store.txn(txnOf(compares, []))).succeeded) throw errStaleHolder();
    // A follower may have to wait for a leader, and must not renew for a client that has left by then.
    const signal = services.member.forwarding?.isFollower() === true ? call.signal : undefined;
    return json(200, { lease, ttl: await member.keepAlive(lease, signal) });
  },
}));

const get = operation("GET", "/v1/leases/{lease}", () => ({
  group: GROUPS.leases,
  summary: "Returns the remaining time and the keys.",
  params,
  replies: {
    200: {
      description: "The current state.",
      schema: leaseOut.extend({ remaining: z.int().describe("In seconds."), keys: z.array(bytesOut) }),
    },
  },
  handle: async (call) => {
    const { params, store, member, signal } = call;
    const { lease } = params;
    const remaining = await store.remaining(lease, { signal });
    const known = member.store.lease(lease);
    if (known === undefined) throw errLeaseNotFound(); // revoked a moment ago
    const value = (): object => ({
      lease,
      ttl: known.ttlSeconds,
      remaining,
      keys: new LazyList(known.keys, bytesToJson, (key) => key.length),
    });
    if (!(known instanceof LazyLease)) return lazyJson(call, value());
    const prepare = function* (): Steps {
      yield* known.list();
      if (known.hasEnded) throw errLeaseNotFound();
    };
    return longJson(call, { prepare, value });
  },
}));

const revoke = operation("DELETE", "/v1/leases/{lease}", () => ({
  group: GROUPS.leases,
  summary: "Revokes a lease and deletes its keys. If it does not exist, nothing happens.",
  description:
    "With the guard of a hold that has ended together with its lease, the error says in `endedMs` how long ago that was: 0 if such a request ended it within the last second. If it was after you sent the request, a proxy has repeated it.",
  params,
  headers: guardHeader,
  replies: { 204: { description: "The lease is revoked." } },
  replay: () => empty(204),
  handle: async (call) => {
    const { params, headers, store, context } = call;
    const { compares } = conditionsOf(headers, EMPTY, () => timestampMs(context.host));
    // A transaction cannot revoke a TTL of v2.
    if (context.recorder !== undefined && !mayBeInternalId(params.lease)) {
      const write = (revocation: readonly Operation[]) => store.txn(txnOf(compares, [...revocation, ...recordOps(context)]));
      const direct = compares.length === 0 ? undefined : await releaseOnlyHold(context, params.lease, () => true, write);
      const { succeeded } = direct?.result ?? (await write([extrasOp({ revokes: [params.lease] })]));
      if (succeeded) return empty(204);
      throw errStaleHolder(await endOf(call, params.lease, compares[0]!));
    }
    const { signal } = call;
    await context.recorder?.claim();
    if (compares.length > 0) {
      const { succeeded } = await store.txn(txnOf(compares, []), { signal });
      const isRecorded = call.request.header("idempotency-key") !== undefined;
      const wasHeld = !isRecorded && (await wasHeldAtFirst(call, params.lease, compares[0]!, succeeded));
      if (!succeeded) {
        const details = await endOf(call, params.lease, compares[0]!);
        throw errStaleHolder(wasHeld && Number(details["endedMs"] ?? 0) < CLOCK_SKEW_MS_MAX ? { endedMs: 0 } : details);
      }
    }
    await store.revoke(params.lease, { signal });
    return empty(204);
  },
}));

/**
 * Whether the guard was valid at the first request to end this hold. Without a recorded reply, only this record shows that a release has
 * ended it: the members' clocks differ by more than a request takes, and the history may be compacted.
 */
async function wasHeldAtFirst({ store }: Pick<Call, "store">, lease: LeaseId, { key, value }: Compare, isHeld: boolean): Promise<boolean> {
  const session = { client: `${ONE_COMMAND}end ${lease}@${value}`, sequence: 1 };
  try {
    return (await recordStart(store, session, key, Number(isHeld))).number === 1;
  } catch (error) {
    if (isReason(error, "permissionDenied") || isReason(error, "resultNotKept")) return false; // a guard only requires read permission
    throw error;
  }
}

/**
 * How long ago a lease ended together with a hold's key. This lets the holder detect that its own request, retried by a proxy, released the
 * hold.
 * @param guard the condition that the key exists
 */
async function endOf(
  { store, services, signal }: Pick<Call, "store" | "services" | "signal">,
  lease: LeaseId,
  { key, value: created }: Compare,
): Promise<ErrorDetails> {
  const { member } = services; // the caller was allowed to read the key
  if (member.store.lease(lease) !== undefined) return {};
  const { changes } = await pastChanges({ store, member, services, signal }, oneKey(key), { max: 1, after: Number(created) });
  const [last] = changes;
  if (last?.type !== "delete" || last.kv.modRevision <= member.store.compactedRevision) return {};
  // 0 is reserved for the repeat of a release.
  return { endedMs: Math.max(1, member.time() - member.store.origin(last.kv.modRevision).time) };
}

export const leaseOperations = [grant, renew, get, revoke] as const;
