/**
 * Common parts of the operations that acquire something: locks, leadership, permits. Over HTTP, only the client keeps a session alive: what
 * it acquires is held for its TTL and is renewed with PUT. With `?hold=connection`, it is held as long as the connection is open.
 */
import * as z from "zod";
import type { Bytes } from "../../../../bytes/bytes.ts";
import { utf8Decode } from "../../../../bytes/utf8.ts";
import { errHeld, isQuorateError } from "../../../../errors.ts";
import { overlay } from "../../../../overlay.ts";
import type { CallOptions, RecipeContext, Store } from "../../../../recipes/client-port.ts";
import { Hold, guardOf } from "../../../../recipes/session/hold.ts";
import type { LeaveOptions, Ticket, WaitOptions } from "../../../../recipes/locks/acquisition.ts";
import type { LeaseId } from "../../../../store/command.ts";
import type { ApiReply } from "../../../http/exchange.ts";
import { flagParam, leaseParam, nameParam, ttlParam, waitParam } from "../../framework/fields.ts";
import { heldStream } from "./held-stream.ts";
import { type Call, type RecordedWrite, type ReplyDoc, operation } from "../../framework/operation.ts";
import { empty, json } from "../../framework/reply.ts";
import { type ServerEvent, eventStream, wantsEvents } from "../../framework/waiting.ts";
import { GROUPS, type GroupName } from "../operation-groups.ts";
import { type Duration, withUnit } from "../../../../recipes/durations.ts";

export const namedParams = z.object({ name: nameParam });
export const leasedParams = z.object({ name: nameParam, lease: leaseParam });

export const acquireQuery = z.object({
  ttl: ttlParam,
  wait: waitParam,
  id: leaseParam
    .optional()
    .describe("ID for the lease: a random number, new after each release. A repeated request with the same ID has no second effect."),
  owner: z.string().max(256).optional().describe("Name of the holder, shown to others."),
  queue: flagParam.describe("If the wait times out, stay in the wait queue and return a ticket."),
  hold: z
    .literal("connection")
    .optional()
    .describe("Return an event stream, and hold what is acquired while it is open. Without `wait`, there is no time limit."),
});
export type AcquireQuery = z.output<typeof acquireQuery>;

export const pollQuery = z.object({ wait: waitParam });

export const holdOut = z.object({
  lease: z.string().describe("ID that you need to renew and to release."),
  key: z.string(),
  fence: z.int().describe("Fencing token: increases with each new holder. Send it to systems that can compare it."),
  guard: z.string().describe("Value for the header Quorate-Guard. A write with it succeeds only while this is held."),
  ttl: z.int().describe("In seconds."),
});

export const ticketOut = z.object({
  lease: z.string().describe("ID that you need to renew the entry, to continue waiting and to leave the wait queue."),
  key: z.string(),
  position: z.int().describe("Number of clients ahead, including holders."),
  permits: z.int().optional().describe("For a semaphore: number of permits."),
  mode: z.enum(["read", "write"]).optional().describe("For a read-write lock."),
});

/** A holder or a waiting client. */
export const entryOut = z.object({
  lease: z.string(),
  key: z.string(),
  fence: z.int(),
  owner: z.string().nullable(),
});

/** How much later than the request the time to live begins, in milliseconds. */
const WAITED = "quorate-waited";
export const HELD_HEADERS = { [WAITED]: "Time between the request and the last renewal, in milliseconds. `ttl` counts from then on." };

/** Replies of an operation that acquires. */
export const acquireReplies = {
  200: {
    description:
      "With `Accept: text/event-stream`, a stream that ends with `granted`; without `wait`, it has no time limit. With `hold=connection`, also a stream: you hold it from `granted` until the stream ends, or is silent for 5 s or a third of the TTL, whichever is less.",
    events: { granted: holdOut },
  },
  201: { description: "You hold it.", schema: holdOut, headers: HELD_HEADERS },
  202: {
    description: "With `queue`, if the wait timed out: you do not hold it yet. You stay queued as long as you renew the lease.",
    schema: ticketOut,
  },
} satisfies Record<number, ReplyDoc>;

/** Replies of an operation that renews or continues to wait. */
export const pollReplies = {
  200: { description: "You hold it, and it is renewed.", schema: holdOut, headers: HELD_HEADERS },
  202: { description: "You do not hold it yet. Your wait queue entry is renewed.", schema: ticketOut },
} satisfies Record<number, ReplyDoc>;

interface Options extends CallOptions {
  readonly ttl: string | undefined;
  readonly id: LeaseId | undefined;
  readonly owner: string | undefined;
  readonly wait: Duration | undefined;
}

export interface Acquisition {
  /** @throws QuorateError held */
  readonly acquire: (options: Options) => Promise<Hold>;
  readonly queue: (options: Options) => Promise<Hold | Ticket>;
  /** The current holder, whose remaining time the reply contains. @param context reads only the head of a wait queue */
  readonly holder: (context: RecipeContext) => Promise<{ readonly lease: LeaseId; readonly owner: string | null } | undefined>;
  /** Default: `heldReply`. Event streams do not use it. */
  readonly reply?: (...args: Parameters<typeof heldReply>) => Promise<ApiReply> | ApiReply;
}

/** Acquires as the query specifies, and returns the reply. */
export async function acquireReply(
  call: Call<unknown, AcquireQuery>,
  { acquire, queue, holder, reply = heldReply }: Acquisition,
): Promise<ApiReply> {
  const { query, context, services } = call;
  const arrivedMs = context.host.monotonicMs();
  const { ttl, id, owner } = query;
  const wait = query.wait === 0 ? 0 : withUnit(query.wait);
  if (!services.scheduler.tryRun("waiter")) await services.scheduler.yield("waiter", "acquire");
  const acquireInStream = (signal: AbortSignal): Promise<Hold> =>
    acquire({ ttl, id, owner, wait, signal }).catch((error: unknown) => {
      call.member.audit?.refused(error); // the dispatcher does not see the errors of a stream
      throw error;
    });
  if (query.hold === "connection") return heldStream(call, { id, acquire: acquireInStream, eventOf: grantedBy });
  if (wantsEvents(call.request)) return eventStream(services, (signal) => grantedEvent(signal, id, () => acquireInStream(signal)));
  const options = { ttl, id, owner, wait: wait ?? 0, signal: call.signal } as const;
  try {
    const held = query.queue ? await queue(options) : await acquire(options);
    // A client that disconnected during the grant does not know about the hold, and cannot resume it unless it chose the ID.
    if (call.signal.aborted && id === undefined && held instanceof Hold) {
      await held.release();
      call.signal.throwIfAborted(); // if the server stops, the client still gets the reply
    }
    return await reply(201, handOver(held), arrivedMs);
  } catch (error) {
    if (!isQuorateError(error) || error.reason !== "held") throw error;
    throw errHeld(error.message.replace(/ is held by another client$/, ""), await heldBy(context, holder));
  }
}

/** The `replay` of an operation that acquires. The repeat then runs the handler again, if the recorded key still exists. */
export function replayAcquisition({ query }: Call<unknown, { readonly id?: LeaseId | undefined }>, { note }: RecordedWrite): ApiReply {
  return json(201, { lease: query.id, key: utf8Decode(note) });
}

/** What a reply says about a hold. Its client keeps it alive. */
export interface Grant {
  readonly lease: LeaseId;
  readonly key: Bytes;
  /** The revision at which the key was created. */
  readonly created: number;
  readonly fence: number;
  readonly ttlSeconds: number;
  /** When the lease was last granted or renewed, on the monotonic clock. */
  readonly renewedAt: number;
  /** Whether this request has granted the lease. */
  readonly isNewLease: boolean;
}

function grantOf({ lease, key, entry, fence, session: { ttlSeconds, renewedAt, isNew } }: Hold): Grant {
  return { lease, key, created: entry.created, fence: Number(fence), ttlSeconds, renewedAt, isNewLease: isNew };
}

/** Stops renewing a hold, which is its client's task from now on. */
export function handOver(held: Hold | Ticket): Grant | Ticket {
  if (!(held instanceof Hold)) return held;
  held.session.detach();
  return grantOf(held);
}

/** Replies with a grant or a ticket. @param status for a grant @param arrivedMs when the request arrived, on the monotonic clock */
export function heldReply(status: 200 | 201, held: Grant | Ticket, arrivedMs: number): ApiReply {
  if ("position" in held) return json(202, held);
  return json(status, grantToJson(held), undefined, waitedHeader(held, arrivedMs));
}

/** @param arrivedMs when the request arrived, on the monotonic clock */
export function waitedHeader({ renewedAt }: Pick<Grant, "renewedAt">, arrivedMs: number): Readonly<Record<string, string>> {
  return { [WAITED]: String(Math.max(0, Math.floor(renewedAt - arrivedMs))) };
}

export function grantToJson({ lease, key, created, fence, ttlSeconds }: Grant): z.infer<typeof holdOut> {
  return { lease, key, fence, guard: guardOf(key, created), ttl: ttlSeconds };
}

/** The holder, and the time after which it loses the hold if it does not renew. */
async function heldBy(context: RecipeContext, holder: Acquisition["holder"]): Promise<Record<string, string | number | null>> {
  try {
    const found = await holder(withFirstKeys(context));
    if (found === undefined) return {};
    return { holder: found.lease, owner: found.owner, retryAfterMs: 1_000 * (1 + (await context.store.remaining(found.lease))) };
  } catch (error) {
    if (isQuorateError(error)) return {}; // for example released meanwhile; the refusal matters more than these details
    throw error;
  }
}

/** Limits reads to the first key. Otherwise each of thousands of refused clients would read the whole wait queue. */
function withFirstKeys({ store, host }: RecipeContext): RecipeContext {
  const first: Partial<Store> = {
    range: (request, options) => store.range({ ...request, limit: 1 }, options),
    txn: ({ success, ...rest }, options) =>
      store.txn({ ...rest, success: success.map((one) => (one.op === "range" ? { ...one, limit: 1 } : one)) }, options),
  };
  return { host, store: overlay(store, first) };
}

/** From then on it is held for its TTL, as with any other request. */
async function* grantedEvent(signal: AbortSignal, id: LeaseId | undefined, acquire: () => Promise<Hold>): AsyncGenerator<ServerEvent> {
  const hold = await acquire();
  // As in `acquireReply`. Once `granted` has been sent, the client holds it, whatever happens to the stream.
  if (signal.aborted && id === undefined) return hold.release();
  hold.session.detach();
  yield grantedBy(hold);
}

function grantedBy(hold: Hold): ServerEvent {
  return { event: "granted", id: Number(hold.fence), data: grantToJson(grantOf(hold)) };
}

/** Resumes a lease's hold or wait queue entry. */
type Resume = (context: RecipeContext, name: string, lease: LeaseId, options: WaitOptions) => Promise<Hold | Ticket>;

/** Creates the operation that renews a hold or a wait queue entry. */
export function renewOperation<Kind extends GroupName>(kind: Kind, summary: string, resume: Resume) {
  return operation("PUT", `/v1/${kind}/{name}/{lease}`, () => ({
    group: GROUPS[kind],
    repeat: "none",
    isRenewal: true,
    summary,
    params: leasedParams,
    replies: pollReplies,
    handle: async ({ context, params: { name, lease }, signal }) => {
      const arrivedMs = context.host.monotonicMs();
      return heldReply(200, handOver(await resume(context, name, lease, { wait: 0, signal })), arrivedMs);
    },
  }));
}

/** Creates the operation that continues to wait with a ticket. @param rest appended to the path, if another POST uses the short path */
export function pollOperation<Kind extends GroupName, Rest extends string = "">(kind: Kind, resume: Resume, rest = "" as Rest) {
  return operation("POST", `/v1/${kind}/{name}/{lease}${rest}`, () => ({
    group: GROUPS[kind],
    repeat: "none",
    summary: "Continues to wait, and renews the wait queue entry. Returns 410 if it is lost.",
    params: leasedParams,
    query: pollQuery,
    replies: pollReplies,
    handle: async ({ context, params: { name, lease }, query: { wait = 0 }, signal }) => {
      const arrivedMs = context.host.monotonicMs();
      return heldReply(200, handOver(await resume(context, name, lease, { wait: withUnit(wait), signal })), arrivedMs);
    },
  }));
}

/** Creates the operation that releases a hold or leaves the wait queue. */
export function releaseOperation<Kind extends GroupName>(
  kind: Kind,
  summary: string,
  release: (context: RecipeContext, name: string, lease: LeaseId, options: LeaveOptions) => Promise<void>,
) {
  return operation("DELETE", `/v1/${kind}/{name}/{lease}`, () => ({
    group: GROUPS[kind],
    summary,
    params: leasedParams,
    query: z.object({ keep: flagParam.describe("Keep the lease. Default: it is revoked if this hold was its only key.") }),
    replies: { 204: { description: "You no longer hold it or wait for it." } },
    replay: () => empty(204),
    handle: async ({ context, params: { name, lease }, query }) => {
      await release(context, name, lease, { keepsLease: query.keep });
      return empty(204);
    },
  }));
}
