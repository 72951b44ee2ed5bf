/** Rendezvous, in which the store waits for the other parties on behalf of the client. See core/recipes/locks/rendezvous.ts. */
import { withUnit } from "../../core/recipes/durations.ts";
import { CLEAN_UP } from "../../core/recipes/clean-up.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { prefixOf, segmentOf } from "../../core/recipes/names.ts";
import { type Met, type RendezvousTicket, errIncomplete, errOthersInside, isMet } from "../../core/recipes/locks/rendezvous.ts";
import { isUnavailable } from "../../core/recipes/retry.ts";
import { within } from "../../core/recipes/scope.ts";
import { Session, checkLease, leaseFor, revokeLater } from "../../core/recipes/session/session.ts";
import { type Cancel, undoIfFailed, undoUnrenewed } from "../../core/recipes/session/undo.ts";
import type { AcquireOptions, WaitOptions } from "../../core/recipes/locks/acquisition.ts";
import type { LeaseId } from "../../core/store/command.ts";
import { runOperation, operationStore, withWaitTimeout } from "../operations/operation.ts";
import { parseResponse, callOf, pathWith } from "../wire/calls.ts";
import { type CancellableRequest, cancellableRequest } from "../operations/cancel-request.ts";
import { mustLeave } from "./must-leave.ts";
import { type Waited, deadlineOf, poll, rejoining, waitedIn } from "../operations/polls.ts";
import type { OperationStore } from "../wire/wire.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { checkAcquireOptions } from "./entry-options.ts";

/** One party of a complete round. */
export class Rendezvous implements RendezvousTicket {
  /** Number of the round. */
  readonly generation: number;
  /** The session that keeps this party in the round. */
  readonly session: Session;
  readonly #context: RecipeContext;
  readonly #name: string;
  readonly #ownSession: boolean;

  /** @internal */
  constructor(context: RecipeContext, name: string, generation: number, session: Session, ownSession: boolean) {
    this.generation = generation;
    this.session = session;
    this.#context = context;
    this.#name = name;
    this.#ownSession = ownSession;
  }

  /** ID of the lease that keeps it alive. */
  get lease(): LeaseId {
    return this.session.id;
  }

  /** Fires when the session is lost. To the other parties, it then looks as if this one had left. */
  get signal(): AbortSignal {
    return this.session.signal;
  }

  /** Leaves the round, and waits until all parties have. Safe to repeat. @throws QuorateError `held` on timeout; the signal's reason */
  async leave(options: WaitOptions = {}): Promise<void> {
    if (this.#ownSession) this.session.detach(); // first, so that renewals stop even if the rest fails
    try {
      await leaveRound(this.#context, this.#name, this, options, this.#ownSession);
    } catch (error) {
      const mayBeInside = isUnavailable(error) || options.signal?.aborted;
      if (mayBeInside && this.#ownSession && this.session.hasRandomId) revokeLater(this.#context, this.session.toJSON());
      throw error;
    }
    if (this.#ownSession && operationStore(this.#context) === undefined) await this.session.end();
  }
}

/**
 * Enters a round, and waits until it is complete. Another call with the same `id` continues the same entry.
 * @throws QuorateError `held` on timeout; `conflict` if a waiting party gave another number; `sessionLost`, `badField`
 */
export async function enterRendezvous(
  context: RecipeContext,
  name: string,
  parties: number,
  options: AcquireOptions = {},
): Promise<Rendezvous> {
  checkAcquireOptions("rendezvous.enter", options, ["wait"]);
  const met = await withWaitTimeout(context, options, (given) =>
    runOperation("enterRendezvous", [context, name, parties, given], async (store) => {
      const found = await rejoining(context, given, (untilMs) => enter(context, store, name, parties, { ...given, untilMs }, true));
      if (!isMet(found)) throw errIncomplete(name);
      return found;
    }),
  );
  return rendezvousOf(context, name, met);
}

/** Like `enterRendezvous`, but stays in the round on timeout. To continue, enter again with the ticket's lease as `id`. */
export async function queueForRendezvous(
  context: RecipeContext,
  name: string,
  parties: number,
  options: AcquireOptions = {},
): Promise<Rendezvous | RendezvousTicket> {
  checkAcquireOptions("rendezvous.join", options, ["wait"]);
  const found = await withWaitTimeout(context, options, (given) =>
    runOperation("queueForRendezvous", [context, name, parties, given], (store) =>
      rejoining(context, given, (untilMs) => enter(context, store, name, parties, { ...given, untilMs }, false)),
    ),
  );
  return isMet(found) ? rendezvousOf(context, name, found) : found;
}

function rendezvousOf(context: RecipeContext, name: string, { generation, session, ownSession }: Met): Rendezvous {
  return new Rendezvous(context, name, generation, session, ownSession);
}

/**
 * Leaves a round, by the ticket alone. If the round was complete, waits until all parties have left.
 * @throws QuorateError `held` on timeout; the signal's reason
 */
export function leaveRendezvous(context: RecipeContext, name: string, ticket: RendezvousTicket, options: WaitOptions = {}): Promise<void> {
  return leaveRound(context, name, ticket, options, false);
}

/** The store's response. A complete round has `members`. */
interface RoundResponse extends RendezvousTicket, Omit<Waited, "lease"> {
  readonly members?: readonly string[];
}

/** @param leaves whether to leave the round on timeout. The store then fails with `held`. */
async function enter(
  context: RecipeContext,
  store: OperationStore,
  name: string,
  parties: number,
  options: AcquireOptions & { readonly untilMs: number },
  leaves: boolean,
): Promise<Met | RendezvousTicket> {
  const { session, id, signal, untilMs } = options;
  session?.check();
  const own = leaseFor(context, options);
  const { lease } = own;
  let ticket: RendezvousTicket | undefined;
  let latest: CancellableRequest | undefined;
  let requests = 0;
  /** Set while a request has had no response. It is repeated as it was, so that the store recognizes it. */
  let unanswered: { readonly leave: boolean } | undefined;
  const meet = (): Promise<Met | RendezvousTicket> =>
    within(context.host, [signal, session?.signal], undefined, async (over) => {
      const met = await poll(context, { untilMs, signal: over }, async (waitMs, isLast, sentMs) => {
        if (unanswered === undefined) {
          requests++;
          latest = cancellableRequest(context, store);
          unanswered = { leave: isLast && leaves };
        }
        const query = { parties, id: lease, ttl: `${own.ttlSeconds}s`, wait: withUnit(waitMs), ...unanswered };
        const path = pathWith(`/v1/rendezvous/${segmentOf(name)}`, query);
        const call = callOf("POST", path, undefined, undefined, { headers: latest!.headers, waitMs, decode: waitedIn<RoundResponse> });
        const { generation, members, waitedMs } = await store.call({ ...call, lane: ticket ? "renew" : "acquire" }, over);
        unanswered = undefined;
        ticket = { generation, lease };
        if (members === undefined) return undefined;
        if (session) return { ...ticket, session, ownSession: false };
        const opened = Session.renewedAt(context, own, sentMs + waitedMs);
        opened.hasRandomId = id === undefined;
        return { ...ticket, session: opened, ownSession: true };
      });
      // A request that was repeated until the deadline has not asked the store to remove the party.
      if (met === undefined && leaves) await leaveRound(context, name, ticket!, { wait: 0 }, session === undefined && id === undefined);
      return met ?? ticket!;
    });
  const cancelAfter = (error: unknown): Cancel | undefined => {
    const source = session ? "session" : id === undefined ? "generated" : "id";
    if (!mustLeave({ error, lease: source, requests, isHeldBySession: false })) return undefined;
    // Each request enters the round if the party is not in it.
    return async () => (await latest?.cancel()) === true || requests > 1;
  };
  if (session) return undoIfFailed(context, { session, prefix: prefixOf("rendezvous", name), signal }, meet, cancelAfter);
  try {
    return await meet();
  } catch (error) {
    const cancel = cancelAfter(error);
    if (cancel) await undoUnrenewed(context, own.ttlSeconds, async () => (await cancel()) && context.store.revoke(lease, CLEAN_UP));
    throw error;
  }
}

/** @param endsLease whether the server-side operation also revokes the lease, because nothing else depends on it */
function leaveRound(
  context: RecipeContext,
  name: string,
  { generation, lease }: RendezvousTicket,
  options: WaitOptions,
  endsLease: boolean,
): Promise<void> {
  refuseUnknown("rendezvous.leave", options, ["wait", "signal"]);
  const leave = ({ wait, signal }: WaitOptions): Promise<void> =>
    runOperation("leaveRendezvous", [context, name, { generation, lease }, { wait, signal }], async (store) => {
      const isOver = await poll(context, { untilMs: deadlineOf(context, wait), signal }, (waitMs) => {
        const path = pathWith(`/v1/rendezvous/${segmentOf(name)}/${generation}.${checkLease(lease)}`, {
          wait: withUnit(waitMs),
          keep: !endsLease,
        });
        // While other parties remain, the response lists them.
        const decode = (body: string) => body === "" || void parseResponse<RoundResponse>(body, "members");
        return store.call(callOf("DELETE", path, undefined, undefined, { waitMs, decode, lane: "release" }), signal);
      });
      if (isOver === undefined) throw errOthersInside(name, generation);
    });
  return withWaitTimeout(context, options, leave);
}
