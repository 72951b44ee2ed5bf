/**
 * Double barriers: a fixed number of parties meet, continue together, and leave together, round after round.
 *
 * Keys under `/quorate/rendezvous/<name>/`: `gen` = the round that is gathering and the number of parties; `<round>/m/<lease>` for each
 * party; `<round>/ready` once all parties were present at one revision, which a later crash does not undo. Every party that enters writes
 * `gen`, so that entries are ordered and a round never has too many. The last one marks the round as ready and begins the next one in the
 * same transaction, so that a crash cannot happen in between.
 */
import { type Bytes, ascii, successor } from "../../bytes/bytes.ts";
import { QuorateError, errBadField, errConflict } from "../../errors.ts";
import type { KeyValue, LeaseId, Operation, RangeResult, TxnResult } from "../../store/command.ts";
import type { WatchEvent } from "../../store/watch/watcher.ts";
import type { AsOf, RecipeContext } from "../client-port.ts";
import { withPermit } from "../permits.ts";
import { prefixOf } from "../names.ts";
import { type RecipeRetryOptions, commit, readKeys } from "../retry.ts";
import { createdAt, deleteOp, foundAt, isAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, readOf, txnOf } from "../requests.ts";
import { within } from "../scope.ts";
import { type Session, checkLease } from "../session/session.ts";
import { storedIn } from "../stored.ts";
import { type AcquireOptions, type WaitOptions, abandonSession, entryGone, putForSession, withEntry } from "./acquisition.ts";
import { untilEvent } from "../until-event.ts";
import { commitAndRevoke, mayRevoke, prepareTimeoutRevocation } from "../session/revocation.ts";
import { optionalMs } from "../durations.ts";
import { refuseOptions } from "../unknown-options.ts";

const KIND = "rendezvous";
/** The last party compares the key of every other one. */
const PARTIES_MAX = 100;

/** A party's entry in a round, valid as long as its session is renewed. */
export interface RendezvousTicket {
  /** Number of the round. */
  generation: number;
  /** ID of the lease that keeps it alive. */
  lease: LeaseId;
}

/** A party's entry in a complete round. */
export interface Met extends RendezvousTicket {
  readonly session: Session;
  /** Whether the session was opened only for this round, and ends with it. */
  readonly ownSession: boolean;
}

/** Whether the round is complete. Otherwise the party still waits in it. */
export function isMet(found: Met | RendezvousTicket): found is Met {
  return "session" in found;
}

/**
 * Enters a round, and waits until it is complete. Another call with the same `id` continues the same entry.
 * @throws QuorateError `held` on timeout; `conflict` if a waiting party gave another number; `sessionLost`, `badField`
 */
export async function enterRendezvous(context: RecipeContext, name: string, parties: number, options: AcquireOptions = {}): Promise<Met> {
  const round = checkParties(name, parties);
  const met = await withEntry(context, round.prefix, options, async (session, ownSession) => {
    const { generation, isReady } = await join(context, round, session);
    const ready = isReady || (await untilReady(context, round, session, ownSession, generation, options));
    // At the timeout, the round may just have become complete. Then this party is in it.
    if (ready || !(await leaveIncomplete(context, round, generation, session))) {
      return { generation, lease: session.id, session, ownSession };
    }
    await abandonSession(session, options);
    return null;
  });
  if (met === null) throw errIncomplete(name);
  return met;
}

/** Like `enterRendezvous`, but stays in the round on timeout. To continue, enter again with the ticket's lease as `id`. */
export async function queueForRendezvous(
  context: RecipeContext,
  name: string,
  parties: number,
  options: AcquireOptions = {},
): Promise<Met | RendezvousTicket> {
  const round = checkParties(name, parties);
  return withEntry(context, round.prefix, options, async (session, ownSession) => {
    const { generation, isReady } = await join(context, round, session);
    if (isReady || (await untilReady(context, round, session, ownSession, generation, options))) {
      return { generation, lease: session.id, session, ownSession };
    }
    if (ownSession) session.detach();
    return { generation, lease: session.id };
  });
}

/**
 * Leaves a round, by the ticket alone. If the round was complete, waits until all parties have left.
 * @throws QuorateError `held` on timeout; the signal's reason
 */
export function leaveRendezvous(context: RecipeContext, name: string, ticket: RendezvousTicket, options: WaitOptions = {}): Promise<void> {
  return leaveRound(context, name, ticket, options, false);
}

/** @internal Like `leaveRendezvous`. @param revokes whether to revoke the lease, unless it has other keys */
export async function leaveRound(
  context: RecipeContext,
  name: string,
  { generation, lease }: RendezvousTicket,
  options: WaitOptions,
  revokes: boolean,
): Promise<void> {
  const round = { name, prefix: prefixOf(KIND, name) };
  const own = memberKey(round, generation, checkLease(lease));
  const ready = readyKey(round, generation);
  const members = keysUnder(memberKey(round, generation, ""));
  const isLast = [isAt("create", { ...members, end: own }, 0), isAt("create", { ...members, key: successor(own) }, 0)];
  const leaving = deleteOp(oneKey(own));
  const leave = async (revocation: readonly Operation[]): Promise<boolean> => {
    const leavingComplete: Operation = { op: "txn", ...txnOf(isLast, [deleteOp(oneKey(ready))]) };
    // Without the mark, the round is not complete, or all parties have left it.
    const result = await commit(context, txnOf([createdAt(ready, 0)], [leaving, ...revocation], [leaving, leavingComplete, ...revocation]));
    return result.succeeded || (result.responses[1] as TxnResult).succeeded;
  };
  // The lease ends with its key. A later request that continues the wait could not tell that it was a party's.
  const endsLease = revokes && (await mayRevoke(context, lease, (key) => key === own));
  if (await commitAndRevoke(context, endsLease ? lease : undefined, leave)) return;
  await untilAllLeft(context, round, generation, options);
}

async function untilAllLeft(context: RecipeContext, round: Round, generation: number, { wait, signal }: WaitOptions): Promise<void> {
  let inside = await stillInside(context, round, generation, { signal });
  const untilEmpty = async (over: AbortSignal): Promise<void> => {
    while (inside.kvs.length > 0) {
      await untilGone(context, round, generation, inside, over);
      inside = await stillInside(context, round, generation, { signal: over, until: Infinity });
    }
  };
  await within(context.host, [signal], optionalMs(wait, "wait"), untilEmpty, () => {
    throw errOthersInside(round.name, generation);
  });
  // The last party has deleted the mark, unless it has crashed.
  const ready = oneKey(readyKey(round, generation));
  if ((await readKeys(context, readOf(ready))).kvs.length > 0) await commit(context, txnOf([], [deleteOp(ready)]));
}

/** Returns the leases of the parties in a round. */
export async function rendezvousMembers(context: RecipeContext, name: string, generation: number): Promise<readonly LeaseId[]> {
  refuseOptions("rendezvousMembers", arguments[3]);
  const round = { name, prefix: prefixOf(KIND, name) };
  const { kvs } = await readKeys(context, readOf(keysUnder(memberKey(round, generation, ""))));
  return kvs.map(({ lease }) => lease);
}

interface Round {
  readonly name: string;
  readonly prefix: Bytes;
}

interface Gathering extends Round {
  readonly parties: number;
}

interface Joined {
  readonly generation: number;
  readonly isReady: boolean;
}

/** Adds the session to the round that is gathering, unless it is already in a round. */
function join(context: RecipeContext, round: Gathering, session: Session): Promise<Joined> {
  return withPermit(context.host, round.prefix, () => joinSerialized(context, round, session));
}

async function joinSerialized(context: RecipeContext, round: Gathering, session: Session): Promise<Joined> {
  const { prefix, parties, name } = round;
  const gen = genKey(round);
  for (;;) {
    const signal = session.isDeferred === false ? session.signal : undefined; // see `Session.deferred`
    const { kvs } = await readKeys(context, readOf(keysUnder(prefix)), { signal });
    const kv = kvs.find(({ key }) => key === gen);
    const { generation, parties: stored } = kv === undefined ? { generation: 1, parties } : gatheringIn(kv);
    const own = kvs.find(({ key }) => key.endsWith(`/m/${session.id}`));
    if (own !== undefined) {
      const entered = Number.parseInt(own.key.slice(prefix.length), 10);
      return { generation: entered, isReady: kvs.some(({ key }) => key === readyKey(round, entered)) };
    }
    const others = kvs.filter(({ key }) => key.startsWith(memberKey(round, generation, "")));
    if (others.length > 0 && stored !== parties) {
      throw errConflict(`the rendezvous ${JSON.stringify(name)} is for ${stored} parties`, { parties: stored });
    }
    const isLast = others.length === parties - 1;
    const compare = [modifiedAt(gen, kv?.modRevision ?? 0)];
    const puts: Operation[] = [putOp(memberKey(round, generation, session.id), ascii(""), session.id)];
    if (isLast) {
      // Every other party is still there, so all of them are present at this revision.
      compare.push(...others.map(({ key, createRevision }) => createdAt(key, createRevision)));
      puts.push(putOp(readyKey(round, generation), ascii("")), ...abandoned(round, kvs, generation));
    }
    puts.push(putOp(gen, ascii(JSON.stringify({ generation: generation + (isLast ? 1 : 0), parties }))));
    const { succeeded } = await putForSession(context, session, txnOf(compare, puts));
    if (succeeded) return { generation, isReady: isLast };
    session.check();
  }

  /** Empty rounds that were left behind by parties that crashed. */
  function abandoned(of: Round, kvs: readonly KeyValue[], generation: number): Operation[] {
    const isOf = (at: number) => kvs.some(({ key }) => key.startsWith(memberKey(of, at, "")));
    const left = kvs.map(({ key }) => Number(/^(\d+)\/ready$/.exec(key.slice(of.prefix.length))?.[1] ?? generation));
    return left.filter((at) => at < generation && !isOf(at)).map((at) => deleteOp(oneKey(readyKey(of, at))));
  }
}

/** @returns false on timeout @throws QuorateError `sessionLost` if it no longer exists; the signal's reason */
async function untilReady(
  context: RecipeContext,
  round: Round,
  session: Session,
  ownSession: boolean,
  generation: number,
  { wait, signal: given }: WaitOptions,
): Promise<boolean> {
  const own = memberKey(round, generation, session.id);
  const ready = readyKey(round, generation);
  const request = txnOf([], [rangeOp(oneKey(ready)), rangeOp(oneKey(own))]);
  const untilMarked = async (signal: AbortSignal): Promise<boolean> => {
    for (;;) {
      const seen = await commit(context, request, { signal, until: Infinity });
      if (foundAt(seen, 1).length === 0) throw entryGone(session, ownSession);
      if (foundAt(seen, 0).length > 0) return true;
      await untilEvent(
        context.store,
        [
          { ...oneKey(ready), noDelete: true },
          { ...oneKey(own), noPut: true },
        ],
        seen.revision,
        signal,
      );
    }
  };
  // An earlier request has entered the round. The session counts its TTL from now, so it may not renew the lease within this request.
  if (session.isDeferred !== false) await session.renew();
  return within(context.host, [session.signal, given], optionalMs(wait, "wait"), untilMarked, () => false);
}

/** Leaves a round that is not complete. @returns false if it is complete, and nothing was changed */
async function leaveIncomplete(context: RecipeContext, round: Round, generation: number, session: Session): Promise<boolean> {
  const own = memberKey(round, generation, session.id);
  const revocation = await prepareTimeoutRevocation(context, session, own);
  const gen = genKey(round);
  const seen = rangeOp(oneKey(gen));
  const request = txnOf([createdAt(readyKey(round, generation), 0)], [deleteOp(oneKey(own)), seen, ...revocation], [seen]);
  const result = await commit(context, request);
  const [kv] = foundAt(result, result.succeeded ? 1 : 0);
  // An earlier round was complete, and its mark was deleted after all parties had left.
  return result.succeeded && (kv === undefined || gatheringIn(kv).generation <= generation);
}

function stillInside(context: RecipeContext, round: Round, generation: number, options: RecipeRetryOptions): Promise<RangeResult & AsOf> {
  const members = readOf(keysUnder(memberKey(round, generation, "")), { keysOnly: true });
  return readKeys(context, members, options);
}

/** Counts the parties that leave, without further reads. */
function untilGone(
  context: RecipeContext,
  round: Round,
  generation: number,
  { kvs, revision }: RangeResult & AsOf,
  signal: AbortSignal,
): Promise<void> {
  const inside = new Set(kvs.map(({ key }) => key));
  const isEnd = (events: readonly WatchEvent[]): boolean => {
    for (const { kv } of events) inside.delete(kv.key);
    return inside.size === 0;
  };
  return untilEvent(context.store, [{ ...keysUnder(memberKey(round, generation, "")), noPut: true, isEnd }], revision, signal);
}

/** The timeout error while some parties have not entered. */
export function errIncomplete(name: string): QuorateError {
  return new QuorateError("aborted", "held", `the rendezvous ${JSON.stringify(name)} is not complete yet`);
}

/** The timeout error while some parties have not left. */
export function errOthersInside(name: string, generation: number): QuorateError {
  const message = `other parties are still in round ${generation} of the rendezvous ${JSON.stringify(name)}`;
  return new QuorateError("aborted", "held", message);
}

function checkParties(name: string, parties: number): Gathering {
  if (!Number.isInteger(parties) || parties < 1 || parties > PARTIES_MAX) {
    throw errBadField("parties", `parties must be a whole number from 1 to ${PARTIES_MAX}; it is ${parties}`);
  }
  return { name, prefix: prefixOf(KIND, name), parties };
}

function gatheringIn(kv: KeyValue): { readonly generation: number; readonly parties: number } {
  return storedIn(kv, "the state of a rendezvous", ["generation", "parties"]);
}

function genKey({ prefix }: Round): Bytes {
  return ascii(`${prefix}gen`);
}

function memberKey({ prefix }: Round, generation: number, lease: LeaseId): Bytes {
  return ascii(`${prefix}${generation}/m/${lease}`);
}

function readyKey({ prefix }: Round, generation: number): Bytes {
  return ascii(`${prefix}${generation}/ready`);
}
