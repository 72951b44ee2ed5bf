/**
 * Barriers: closed while the key `/quorate/barriers/<name>` exists. A client that waits at a closed barrier continues when that closing
 * ends, even if the barrier is closed again at once.
 */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { QuorateError } from "../../errors.ts";
import { type KeyValue, NO_LEASE, type TxnResult } from "../../store/command.ts";
import type { CallOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { follow } from "../follow.ts";
import { segmentOf } from "../names.ts";
import { type RecipeRetryOptions, mayHaveSucceeded, readKeys, withRetries } from "../retry.ts";
import { createdAt, deleteOp, foundAt, oneKey, putOp, rangeOp, readOf, recordOps, txnOf } from "../requests.ts";
import { within } from "../scope.ts";
import type { Session, SessionOptions } from "../session/session.ts";
import { ownerValue } from "../stored.ts";
import { type WaitOptions, putForSession, withSession } from "./acquisition.ts";
import { untilOneGone } from "../until-event.ts";
import { refuseOptions, refuseUnknown } from "../unknown-options.ts";
import { optionalMs } from "../durations.ts";

export interface CloseOptions extends SessionOptions {
  /**
   * Session whose end opens the barrier. With `ttl` or `id` instead, a session is opened and kept alive. With none of them, the barrier
   * stays closed until it is opened, even if it had been closed with a session.
   */
  session?: Session | undefined;
  /** Name of the owner, for the console and other tools. */
  owner?: string | undefined;
}

export interface Closing {
  /** Revision at which the barrier was closed. It identifies this closing. */
  closed: number;
  /** Whether another client had already closed the barrier. It then gets no new session. */
  before: boolean;
  /** Session whose end opens the barrier; null: none does. */
  session: Session | null;
}

/** Closes a barrier, unless it is already closed. An API request is recorded with the lease, if any, as its note. @throws QuorateError `badField`, `sessionLost` */
export async function closeBarrier(context: RecipeContext, name: string, options: CloseOptions = {}): Promise<Closing> {
  const key = keyOf(name);
  const { owner, session, ttl, id, signal } = options;
  const read = rangeOp(oneKey(key));
  const value = ownerValue(context, { owner });
  const keyIn = (result: TxnResult): KeyValue => foundAt(result, result.succeeded ? 1 : 0)[0]!;
  if (session === undefined && ttl === undefined && id === undefined) {
    const close = async (isAgain: boolean): Promise<Closing> => {
      for (let closed = 0; ;) {
        const request = txnOf([createdAt(key, closed)], [putOp(key, value), read, ...recordOps(context)], [read]);
        const result = await context.store.txn(request, { signal });
        if (result.succeeded) return { closed: keyIn(result).createRevision, before: closed > 0, session: null };
        const [kv] = foundAt(result, 0);
        // Without a lease to identify the owner, only an earlier attempt can have written the same value.
        if (kv?.lease === NO_LEASE) return { closed: kv.createRevision, before: !(isAgain && kv.value === value), session: null };
        // The end of its lease would open the barrier. Writing the key again detaches it, and continues the same closing.
        closed = kv?.createRevision ?? 0;
      }
    };
    return withRetries(context, close, { signal });
  }
  const closeWith = async (opened: Session, ownSession: boolean): Promise<Closing> => {
    signal?.throwIfAborted();
    const request = txnOf([createdAt(key, 0)], [putOp(key, value, opened.id), read], [read]);
    const { createRevision: closed, lease } = keyIn(await putForSession(context, opened, request, ascii(opened.id)));
    if (lease === opened.id) return { closed, before: false, session: opened };
    if (ownSession) {
      opened.detach();
      if (!opened.mayBeShared) await opened.end();
    }
    return { closed, before: true, session: null };
  };
  // A retry that finds the barrier closed reports success, whichever lease it has. Revoking that lease would open the barrier.
  return withSession(context, options, closeWith, mayHaveSucceeded);
}

/** Opens a barrier and releases all waiters. @returns false if it was already open; true after a lost response */
export async function openBarrier(context: RecipeContext, name: string, options: CallOptions = {}): Promise<boolean> {
  refuseUnknown("openBarrier", options, ["signal"]);
  const request = txnOf([], [deleteOp(oneKey(keyOf(name))), ...recordOps(context)]);
  const open = async (isAgain: boolean): Promise<boolean> => {
    const [response] = (await context.store.txn(request, options)).responses;
    return isAgain || (response?.op === "delete" && response.deleted > 0);
  };
  return withRetries(context, open, options);
}

export interface BarrierState {
  /** Revision at which the barrier was closed; null: it is open. */
  closed: number | null;
  /** Revision of the store as of which this is correct. */
  revision: number;
}

/** Reads whether a barrier is closed. */
export async function barrierState(context: RecipeContext, name: string, options: RecipeRetryOptions = {}): Promise<BarrierState> {
  refuseUnknown<RecipeRetryOptions & ReadOptions>("barrierState", options, [
    "signal",
    "serializable",
    "minRevision",
    "until",
    "shouldRetry",
  ]);
  const { kvs, revision } = await readKeys(context, readOf(oneKey(keyOf(name))), options);
  return { closed: kvs[0]?.createRevision ?? null, revision };
}

/** Yields the state of a barrier, now and after each change. Ends without an error when the signal fires. */
export async function* observeBarrier(context: RecipeContext, name: string, signal: AbortSignal): AsyncGenerator<BarrierState, void, void> {
  refuseOptions("observeBarrier", signal, arguments[3]);
  let last: number | null | undefined;
  for await (const { kvs, events, revision } of follow(context, oneKey(keyOf(name)), { signal })) {
    const [kv] = kvs ?? events.flatMap((event) => (event.type === "put" ? event.kv : []));
    const closed = kv?.createRevision ?? null;
    if (closed !== last || kvs === null) yield { closed, revision };
    last = closed;
  }
}

export interface BarrierWait extends WaitOptions {
  /** The closing to wait for, as `closed` of a state. Default: the current one. */
  closed?: number | undefined;
}

/**
 * Waits until a barrier is open, or was open in the meantime.
 * @throws QuorateError `held` on timeout, with `details.closed` for a further wait; the signal's reason
 */
export async function waitAtBarrier(context: RecipeContext, name: string, options: BarrierWait = {}): Promise<void> {
  const { wait, signal } = options;
  const key = keyOf(name);
  let seen = await barrierState(context, name, { signal });
  const closed = options.closed ?? seen.closed;
  const untilOpen = async (over: AbortSignal): Promise<void> => {
    // Only a later closing shows that the barrier has been open. A restore can bring back an earlier one.
    while (seen.closed !== null && seen.closed <= closed!) {
      await untilOneGone(context.store, [key], seen.revision, over);
      seen = await barrierState(context, name, { signal: over, until: Infinity });
    }
  };
  return within(context.host, [signal], optionalMs(wait, "wait"), untilOpen, () => {
    throw errStillClosed(name, closed!);
  });
}

/** @param closed the closing whose end was waited for */
export function errStillClosed(name: string, closed: number): QuorateError {
  return new QuorateError("aborted", "held", `the barrier ${JSON.stringify(name)} is still closed`, { closed });
}

function keyOf(name: string): Bytes {
  return ascii(`/quorate/barriers/${segmentOf(name)}`);
}
