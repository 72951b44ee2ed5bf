/**
 * Waiting for a turn, in any recipe that has a line: the session of a waiting client, its place, and the end of a wait. Recipes say how
 * their line works (`Line`).
 */
import { type QuorateError, errSessionLost, isReason } from "../../errors.ts";
import type { Compare, KeyValue, LeaseId, Operation, TxnRequest, TxnResult } from "../../store/command.ts";
import { cleanUp } from "../clean-up.ts";
import type { AsOf, CallOptions, RecipeContext, Store } from "../client-port.ts";
import type { Duration } from "../durations.ts";
import { type Place, ownKey, removePlace } from "../session/hold.ts";
import { commit, repeat } from "../repeat.ts";
import { createdAt, deleteOp, foundAt, oneKey, rangeOp, txnOf } from "../requests.ts";
import { within } from "../scope.ts";
import { Session, type SessionOptions, checkLease } from "../session/session.ts";
import { untilOneGone } from "../until-event.ts";

export interface WaitOptions extends CallOptions {
  /** How long to wait. Default: until the signal fires. */
  readonly wait?: Duration | undefined;
}

export interface TurnOptions extends SessionOptions, WaitOptions {
  /**
   * An open session to share, instead of `ttl` and `id`. Without one, a session is opened for this hold alone and ends with it, and its
   * `id` can be used for one hold only.
   */
  readonly session?: Session | undefined;
}

/** For turns whose holder has a name. */
export interface OwnedTurnOptions extends TurnOptions {
  /** Name of the owner, for the console and other tools. */
  readonly owner?: string | undefined;
}

/** A client that holds something or waits for it. */
export interface OwnedPlace {
  readonly lease: LeaseId;
  readonly key: string;
  /** Fencing token, which increases from holder to holder. */
  readonly fence: bigint;
  /** Name that the client has given; null if there is none. */
  readonly owner: string | null;
}

export interface LeaveOptions {
  /** Keep the lease, which other holds share. Default: it is revoked. */
  readonly keepsLease?: boolean;
}

/**
 * Calls `use` with the given session, or opens one. If `use` fails, a session with a random ID is ended. One whose ID the
 * caller chose continues until its TTL is over, because the caller may repeat the call and find what was created.
 */
export async function withSession<T>(
  context: RecipeContext,
  options: TurnOptions,
  use: (session: Session, ownSession: boolean) => Promise<T>,
): Promise<T> {
  if (options.session !== undefined) return use(options.session, false);
  const session = await Session.open(context, options);
  try {
    return await use(session, true);
  } catch (error) {
    if (options.id === undefined) await cleanUp(context, session.end());
    else session.detach();
    throw error;
  }
}

/** Runs a transaction that puts keys of the session, and retries it. @throws QuorateError `sessionLost` if the lease has ended */
export async function putForSession(context: RecipeContext, session: Session, request: TxnRequest): Promise<TxnResult & AsOf> {
  const { signal } = session;
  try {
    return await commit(context, request, { signal });
  } catch (error) {
    if (!isReason(error, "leaseNotFound")) throw error;
    session.lose("its lease expired or was revoked");
    throw errSessionLost("its lease expired or was revoked", { lease: session.id });
  }
}

/**
 * Calls `wait` with a signal that fires when the session is lost, the caller's signal fires, or the time is over.
 * @returns false on timeout; the place is kept
 */
function waitTurn(
  { host }: RecipeContext,
  session: Session,
  { wait, signal }: WaitOptions,
  until: (signal: AbortSignal) => Promise<void>,
): Promise<boolean> {
  const turn = async (over: AbortSignal): Promise<boolean> => {
    await until(over);
    session.check();
    return true;
  };
  return within(host, [session.signal, signal], wait, turn, () => false);
}

/** A place in a line, as it is after joining. */
export interface Entered<More = object> {
  readonly place: Place;
  /** Whether it was already this place's turn when it joined. */
  readonly granted: boolean;
  /** Waits until it is this place's turn. */
  readonly untilGranted: (signal: AbortSignal) => Promise<void>;
  /** Further fields of the ticket for this place. */
  readonly more?: More;
}

/** A line in which sessions wait for their turn. How its places are stored, and whose turn it is, depends on the recipe. */
export interface Line<More = object> {
  /** Adds the session to the end, unless it is already in the line. @throws QuorateError `sessionLost`, `conflict` */
  join(session: Session, ownSession: boolean): Promise<Entered<More>>;
  /** Finds the place of a session that joined earlier. @throws QuorateError `sessionLost` if there is none */
  find(session: Session, signal: AbortSignal | undefined): Promise<Entered<More>>;
  /** Returns conditions that hold now, and under which the place is not granted. Empty: nothing blocks it. */
  blockedWhile(place: Place): Promise<readonly Compare[]>;
  /** Returns the number of places ahead, including those of holders. */
  countAhead(place: Place): Promise<number>;
  /** Removes the place of a lease, if it exists. */
  leave(lease: LeaseId): Promise<void>;
}

/** A place in a line. It is kept as long as its session is renewed. */
export interface Ticket {
  readonly lease: LeaseId;
  readonly key: string;
  /** Number of places ahead, including those of holders. */
  readonly position: number;
}

/** What became of a place: it is its turn, or it still waits. */
export type Queued<More = object> = { readonly place: Place } | (Ticket & More);

/**
 * Joins a line, waits for its turn, and leaves on timeout.
 * @returns null on timeout
 */
export function takeTurn(context: RecipeContext, line: Line, options: TurnOptions): Promise<Place | null> {
  return withSession(context, options, async (session, ownSession) => {
    const { place, granted, untilGranted } = await line.join(session, ownSession);
    if (granted || (await waitTurn(context, session, options, untilGranted))) return place;
    if (options.id === undefined) await removePlace(context, place);
    else if (!(await leaveIfBlocked(context, line, place))) {
      session.check();
      return place;
    }
    await giveUpSession(session, options);
    return null;
  });
}

/** Like `takeTurn`, but on timeout the place is kept as long as its session is renewed. */
export function queueTurn<More>(context: RecipeContext, line: Line<More>, options: TurnOptions): Promise<Queued<More>> {
  return withSession(context, options, async (session, ownSession) => waitIn(context, line, await line.join(session, ownSession), options));
}

/** Continues with a place of another process, identified by its lease, and renews it. @throws QuorateError `sessionLost` */
export async function resumeTurn<More>(
  context: RecipeContext,
  line: Line<More>,
  lease: LeaseId,
  options: WaitOptions,
): Promise<Queued<More>> {
  const session = await Session.resume(context, lease, options.signal);
  try {
    return await waitIn(context, line, await line.find(session, options.signal), options);
  } catch (error) {
    session.detach();
    throw error;
  }
}

async function waitIn<More>(context: RecipeContext, line: Line<More>, entered: Entered<More>, options: WaitOptions): Promise<Queued<More>> {
  const { place, granted, untilGranted, more } = entered;
  const { session, ownSession, key } = place;
  if (granted || (await waitTurn(context, session, options, untilGranted))) return { place };
  const position = await line.countAhead(place);
  if (ownSession) session.detach();
  return { lease: session.id, key, position, ...more! };
}

/** Leaves a line, or gives up what was granted, identified by the lease alone. Has no effect if it is already gone. */
export async function leaveLine(
  context: RecipeContext,
  line: Line,
  lease: LeaseId,
  { keepsLease = false }: LeaveOptions = {},
): Promise<void> {
  await line.leave(checkLease(lease));
  if (!keepsLease) await repeat(context, () => context.store.revoke(lease));
}

/**
 * Removes a place unless it has been granted. Another delivery of the same request may have told the client that it is the holder.
 * @returns false if it was kept
 */
async function leaveIfBlocked(context: RecipeContext, line: Line, place: Place): Promise<boolean> {
  const { key, created, beside } = place;
  const deletions = [key, ...beside].map((one) => deleteOp(oneKey(one)));
  for (;;) {
    const blocked = await line.blockedWhile(place);
    if (blocked.length === 0) return (await ownKey(context, key))?.createRevision !== created;
    const result = await commit(context, txnOf([createdAt(key, created), ...blocked], deletions, [rangeOp(oneKey(key))]));
    if (result.succeeded || foundAt(result, 0)[0]?.createRevision !== created) return true;
  }
}

/**
 * Ends a session that was opened for something that did not succeed. If the caller chose the ID, the lease is left to expire: a repeated
 * call continues with it, and a late revoke would end it during that call.
 */
export async function giveUpSession(session: Session, options: TurnOptions): Promise<void> {
  if (options.session !== undefined) return;
  if (options.id === undefined) await session.end();
  else session.detach();
}

/**
 * Waits until nothing ahead of a place blocks it.
 * @param ahead reads what is ahead of the place
 * @param obstacle returns the key to wait for, of those that were read; undefined: there is none
 * @throws QuorateError `sessionLost` if the place itself no longer exists; the signal's reason
 */
export async function untilNothingAhead(
  context: RecipeContext,
  place: Place,
  ahead: Operation,
  obstacle: (kvs: readonly KeyValue[]) => KeyValue | undefined,
  signal: AbortSignal,
): Promise<void> {
  const read = (look: TxnRequest) => commit(context, look, { signal, until: Infinity });
  if ((await untilFree(context.store, read, place, ahead, obstacle, signal)) === undefined)
    throw placeGone(place.session, place.ownSession);
}

/**
 * Waits until nothing ahead of a key blocks it.
 * @param read runs a transaction that only reads
 * @returns the revision as of which this is so; undefined if the key itself no longer exists
 */
export async function untilFree(
  store: Pick<Store, "watch">,
  read: (look: TxnRequest) => Promise<TxnResult & AsOf>,
  { key, created }: Pick<Place, "key" | "created">,
  ahead: Operation,
  obstacle: (kvs: readonly KeyValue[]) => KeyValue | undefined,
  signal: AbortSignal,
): Promise<number | undefined> {
  const look = txnOf([], [rangeOp(oneKey(key)), ahead]);
  for (;;) {
    // Both are read at one revision, so that a client never learns that it has its turn when its own key no longer exists.
    const seen = await read(look);
    if (foundAt(seen, 0)[0]?.createRevision !== created) return undefined;
    const before = obstacle(foundAt(seen, 1));
    if (before === undefined) return seen.revision;
    await untilOneGone(store, [before.key, key], seen.revision, signal);
  }
}

/** Returns the error for a place that no longer exists. A session that was opened only for this place is lost with it. */
export function placeGone(session: Session, ownSession: boolean): QuorateError {
  if (ownSession) session.lose("its place no longer exists");
  return errSessionLost("its place no longer exists", { lease: session.id });
}
