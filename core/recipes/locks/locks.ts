/**
 * Several locks held by one session, all or none. They are acquired in the order of their keys, so that two clients that want the same
 * locks cannot deadlock.
 */
import { errBadField } from "../../errors.ts";
import type { TxnRequest } from "../../store/command.ts";
import type { RecipeContext } from "../client-port.ts";
import { milliseconds } from "../durations.ts";
import { Hold } from "../session/hold.ts";
import type { LockOptions, acquireLock } from "./lock.ts";
import { isEmpty, waitQueueKey } from "./wait-queue.ts";
import { prefixOf, segmentOf } from "../names.ts";
import { putOp, txnOf } from "../requests.ts";
import { unlessAborted } from "../scope.ts";
import type { Session } from "../session/session.ts";
import { ownerValue } from "../stored.ts";
import { putForSession, withSession } from "./acquisition.ts";
import { whenAborted } from "../when-aborted.ts";
import { refuseOptions } from "../unknown-options.ts";

/** See `Store.opsMax`. */
const OPS_MAX = 128;

/** Several locks that are held together. */
export class Holds {
  /** The session that keeps all the locks alive. */
  readonly session: Session;
  /** In the order of the requested names. */
  readonly holds: readonly Hold[];
  readonly #ownSession: boolean;
  /** Created on the first use of `signal`. */
  #lost: AbortController | undefined;

  /** @internal */
  constructor(session: Session, ownSession: boolean, holds: readonly Hold[]) {
    this.session = session;
    this.#ownSession = ownSession;
    this.holds = holds;
  }

  /** Fires when any of the locks is lost. */
  get signal(): AbortSignal {
    if (this.#lost === undefined) {
      const lost = (this.#lost = new AbortController());
      for (const { signal } of this.holds) whenAborted(signal, () => lost.abort(signal.reason));
    }
    return this.#lost.signal;
  }

  /** Makes a transaction depend on all locks. @throws QuorateError `sessionLost` */
  guard(txn: TxnRequest): TxnRequest {
    return this.holds.reduce((guarded, hold) => hold.guard(guarded), txn);
  }

  /** Releases all locks. Safe to repeat. */
  async release(): Promise<void> {
    refuseOptions("holds.release", arguments[0]);
    if (this.#ownSession) return this.session.end(); // ends all of them at once
    for (const hold of this.holds.toReversed()) await hold.release();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }
}

/** Acquires locks with one transaction, if all are free. @returns undefined if one is not, or after a lost response */
async function tryAll(
  context: RecipeContext,
  names: readonly string[],
  { owner }: LockOptions,
  session: Session,
): Promise<readonly Hold[] | undefined> {
  const prefixes = names.map((name) => prefixOf("locks", name));
  const keys = prefixes.map((prefix) => waitQueueKey(prefix, session.id));
  const value = ownerValue(context, { owner });
  const puts = keys.map((key) => putOp(key, value, session.id));
  const { succeeded, revision: created } = await putForSession(context, session, txnOf(prefixes.map(isEmpty), puts));
  return succeeded ? keys.map((key) => new Hold(context, { session, ownSession: false, key, created, beside: [] })) : undefined;
}

/** Implements the client's `acquireLocks`. @param acquire acquires one lock */
export async function acquireAll(
  acquire: typeof acquireLock,
  context: RecipeContext,
  names: readonly string[],
  options: LockOptions,
): Promise<Holds> {
  const sorted = names.map((name) => ({ name, segment: segmentOf(name) })).sort((a, b) => (a.segment < b.segment ? -1 : 1));
  if (new Set(names).size < names.length) throw errBadField("names", "names must not contain a lock twice");
  return withSession(context, options, async (session, ownSession) => {
    // Usually all are free. If the call is aborted meanwhile, they are released with their session.
    const isTogether = ownSession && names.length <= (context.store.opsMax ?? OPS_MAX);
    const free = isTogether && (await unlessAborted(tryAll(context, names, options, session), options.signal));
    if (free) return new Holds(session, ownSession, free);
    const { host } = context;
    const until = options.wait === undefined ? undefined : host.monotonicMs() + milliseconds(options.wait, "wait");
    const held = new Map<string, Hold>();
    try {
      for (const { name } of sorted) {
        const wait = until === undefined ? undefined : `${Math.ceil(Math.max(0, until - host.monotonicMs()))}ms`;
        held.set(name, await acquire(context, name, { ...options, session, wait, ttl: undefined, id: undefined }));
      }
    } catch (error) {
      for (const hold of held.values()) await hold.release();
      throw error;
    }
    return new Holds(
      session,
      ownSession,
      names.map((name) => held.get(name)!),
    );
  });
}
