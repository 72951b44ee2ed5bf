/**
 * Turns: locks, permits and leadership. The store waits on behalf of the client, and answers when it is its turn. A wait that is longer than a
 * request may take continues with the next one, in the same place.
 *
 * The client chooses the ID of the lease, so every request is safe to repeat. From the answer it knows when the store renewed the lease last,
 * and so until when it holds what it has waited for.
 */
import { type Bytes, toUint8Array } from "../../core/bytes/bytes.ts";
import { errHeld, isReason } from "../../core/errors.ts";
import { cleanUp } from "../../core/recipes/clean-up.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { milliseconds } from "../../core/recipes/durations.ts";
import type { Hold, Place } from "../../core/recipes/session/hold.ts";
import { within } from "../../core/recipes/scope.ts";
import { Session, checkLease, leaseFor } from "../../core/recipes/session/session.ts";
import type { LeaveOptions, Ticket, TurnOptions, WaitOptions } from "../../core/recipes/locks/acquisition.ts";
import type { LeaseId } from "../../core/store/command.ts";
import type { Call } from "../wire.ts";
import { type ActingStore, type Query, callOf, inTime, pathWith } from "./operation.ts";
import { type Waited, poll, waitedIn } from "./polls.ts";
import { requestId } from "./request-id.ts";
import { endingAtOnce } from "./revoke-with.ts";

/** What a client waits for, and how it holds it. */
export interface Turn<Held extends Hold> {
  /** What others learn that they cannot have, such as `the lock "deploy"`. */
  readonly what: string;
  /** Path of the name, such as `/v1/locks/deploy`. */
  readonly at: string;
  /** Prefix of the keys of the name. */
  readonly prefix: Bytes;
  /** Appended to `at` to join the line. */
  readonly join?: string;
  /** Appended to the path of a place to continue to wait. */
  readonly wait?: string;
  readonly query?: Query;
  readonly body?: Bytes;
  /** Keys that belong to a place, in addition to its own. */
  readonly beside?: (lease: LeaseId) => readonly Bytes[];
  readonly held: (context: RecipeContext, place: Place, fence: number) => Held;
}

interface HoldMessage {
  readonly lease: LeaseId;
  readonly key: string;
  readonly fence: number;
  /** Ends with the revision at which the key was created. */
  readonly guard: string;
  readonly ttl: number;
}

type Answer = Waited & (HoldMessage | Ticket);

/** For each second of its TTL: the age from which a turn would be over before its first renewal is safe. */
const LATE_MS = 400;
/** For each second of its TTL: the interval of health checks. The member renews the lease of a waiter, so it must be replaced in time. */
const CHECK_MS = 200;

/**
 * Waits for a turn.
 * @throws QuorateError `held` if the time is over, and the place is given up; `sessionLost`, `badField`; the signal's reason
 */
export function takeTurn<Held extends Hold>(
  context: RecipeContext,
  store: ActingStore,
  turn: Turn<Held>,
  options: TurnOptions,
): Promise<Held> {
  return waitFor(context, store, turn, options, false) as Promise<Held>;
}

/** Like `takeTurn`, but when the time is over, the place is kept as long as its session is renewed. */
export function queueTurn<Held extends Hold, Waiting extends Ticket>(
  context: RecipeContext,
  store: ActingStore,
  turn: Turn<Held>,
  options: TurnOptions,
): Promise<Held | Waiting> {
  return inTime(context, options, (given) => waitFor(context, store, turn, given, true)) as Promise<Held | Waiting>;
}

async function waitFor<Held extends Hold>(
  context: RecipeContext,
  store: ActingStore,
  turn: Turn<Held>,
  options: TurnOptions,
  keepsPlace: boolean,
): Promise<Held | Ticket> {
  const { session, id, signal, wait } = options;
  session?.check();
  const { lease, ttlSeconds } = leaseFor(context, options);
  const leave = (): Promise<void> => releaseTurn(context, store, turn, lease, { keepsLease: session !== undefined });
  const { host } = context;
  const deadline = host.monotonicMs() + (milliseconds(wait ?? 0, "wait") || Infinity);
  const checkMs = ttlSeconds * CHECK_MS;
  let isIn = false;
  const next = (waitMs: number, isLast: boolean): Call<Answer> => {
    if (isIn) return { ...waitCall(turn, lease, waitMs), checkMs };
    isIn = true;
    const { at, join = "", query, body } = turn;
    const path = pathWith(at + join, { id: lease, ttl: `${ttlSeconds}s`, ...query, wait: waitMs, queue: keepsPlace || !isLast });
    return callAt(path, waitMs, { ...requestId(host), checkMs, ...(body !== undefined && { body: toUint8Array(body) }) });
  };
  return within(context.host, [signal, session?.signal], undefined, async (over) => {
    try {
      const found = await untilTurn(context, store, turn, { wait, signal: over }, next, session);
      if (keepsPlace || !("position" in found)) return found;
      await leave();
      throw errHeld(turn.what);
    } catch (error) {
      // If the caller chose the ID, a repeated call finds the place.
      const isFound = isReason(error, "held") || (session === undefined && id !== undefined);
      // A refused or aborted call must not release what an earlier call of the same session has acquired.
      const isEarlier = session && (isReason(error, "conflict") || [...session.heldKeys].some((key) => key.startsWith(turn.prefix)));
      // At the end of the wait, another delivery of the request may have removed the place first.
      const isLate = !keepsPlace && !over.aborted && isReason(error, "sessionLost") && host.monotonicMs() >= deadline;
      if (!isFound && !isEarlier) await cleanUp(context, leave());
      if (isLate) throw errHeld(turn.what);
      throw error;
    }
  });
}

/** Continues to wait in a place of another process, or to hold, and renews it. @throws QuorateError `sessionLost` */
export async function resumeTurn<Held extends Hold, Waiting extends Ticket>(
  context: RecipeContext,
  store: ActingStore,
  turn: Turn<Held>,
  lease: LeaseId,
  options: WaitOptions,
): Promise<Held | Waiting> {
  checkLease(lease);
  const next = (waitMs: number): Call<Answer> => waitCall(turn, lease, waitMs);
  return inTime(context, options, (given) => untilTurn(context, store, turn, given, next)) as Promise<Held | Waiting>;
}

/** Changes how something is held. @param act appended to the path of the lease @throws QuorateError `sessionLost`, `conflict` */
export async function changeTurn<Held extends Hold>(
  context: RecipeContext,
  store: ActingStore,
  turn: Turn<Held>,
  lease: LeaseId,
  act: string,
): Promise<Held> {
  const call = callAt(`${turn.at}/${checkLease(lease)}/${act}`, 0);
  return untilTurn(context, store, turn, { wait: 0 }, () => call) as Promise<Held>;
}

/**
 * Sends one request after another until it is the client's turn, or the time is over.
 * @param next returns the next request @param shared the session, if the hold does not get one of its own
 * @throws QuorateError `sessionLost` if the turn is over by the time that the client knows of it
 */
async function untilTurn<Held extends Hold>(
  context: RecipeContext,
  store: ActingStore,
  { beside, held }: Turn<Held>,
  { wait, signal }: WaitOptions,
  next: (waitMs: number, isLast: boolean) => Call<Answer>,
  shared?: Session,
): Promise<Held | Ticket> {
  let ticket: Ticket | undefined;
  const granted = await poll(context, wait, async (waitMs, isLast, firstMs) => {
    let sentMs = firstMs;
    let answer = await store.call(next(waitMs, isLast), signal);
    const nowMs = context.host.monotonicMs();
    // The answer is late, or that of a repetition. Asking again renews the lease.
    if (!shared && "fence" in answer && nowMs - sentMs - answer.waitedMs > answer.ttl * LATE_MS) {
      sentMs = nowMs;
      answer = await store.call(next(0, isLast), signal);
    }
    if ("position" in answer) {
      ticket = answer;
      return undefined;
    }
    const { lease, key, fence, guard, ttl, waitedMs } = answer;
    const session = shared ?? Session.renewedAt(context, { lease, ttlSeconds: ttl }, sentMs + waitedMs);
    session.check();
    return held(
      context,
      {
        session,
        ownSession: !shared,
        key: key as Bytes,
        created: createdIn(guard),
        beside: beside?.(lease) ?? [],
        ...endingAtOnce(context, store),
      },
      fence,
    );
  });
  return granted ?? ticket!;
}

/** The revision at which the key of a hold was created. @param guard see `guardOf` */
export function createdIn(guard: string): number {
  return Number(guard.slice(guard.lastIndexOf("@") + 1));
}

function waitCall({ at, wait = "" }: Turn<Hold>, lease: LeaseId, waitMs: number): Call<Answer> {
  return callAt(pathWith(`${at}/${lease}${wait}`, { wait: waitMs }), waitMs);
}

function callAt(path: string, waitMs: number, more?: Partial<Call<Answer>>): Call<Answer> {
  return callOf("POST", path, undefined, undefined, { waitMs, decode: waitedIn<Answer>, ...more });
}

/** Gives up a hold or a place in the line, identified by the lease alone. Has no effect if it is already gone. */
export function releaseTurn(
  { host }: RecipeContext,
  store: ActingStore,
  { at }: Pick<Turn<Hold>, "at">,
  lease: LeaseId,
  { keepsLease }: LeaveOptions,
): Promise<void> {
  return store.call(callOf("DELETE", pathWith(`${at}/${lease}`, { keep: keepsLease }), undefined, undefined, requestId(host)));
}
