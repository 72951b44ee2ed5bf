/**
 * Wait queues with one key per session, in the layout of etcd's `concurrency` package: `<prefix><lease in hex>`. The session whose key was
 * created first is the holder. Each waiter watches its predecessor's key, so that a release wakes only one client. When a lease ends, its
 * key is deleted, and the queue advances.
 *
 * Used by locks and elections, including etcd's services for them (core/api/v3). Recipes that need more than this order use
 * numbered-wait-queue.ts.
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import type { Compare, KeyValue, LeaseId, Operation, TxnRequest, TxnResult } from "../../store/command.ts";
import type { AsOf, RecipeContext, Store } from "../client-port.ts";
import type { WaitQueueEntry } from "../session/hold.ts";
import { commit, isCompacted, readKeys } from "../retry.ts";
import { createdAt, deleteOp, foundAt, isAt, keysUnder, oneKey, putOp, rangeOp, readOf, txnOf } from "../requests.ts";
import type { Session } from "../session/session.ts";
import { type Entered, type WaitQueue, entryGone, putForSession, untilNothingAhead } from "./acquisition.ts";

/** Selects the head of a wait queue. */
export const FIRST = { sortTarget: "create", sortOrder: "ascend", limit: 1, skipCount: true } as const;
const LAST = { sortTarget: "create", sortOrder: "descend", limit: 1, skipCount: true } as const;

/** Returns the key of a lease in a wait queue. */
export function waitQueueKey(prefix: Bytes, lease: LeaseId): Bytes {
  return (prefix + BigInt(lease).toString(16)) as Bytes;
}

/** Reads the head of a wait queue. @param revision 0: the latest */
export function firstOp(prefix: Bytes, revision = 0): Operation {
  return rangeOp(keysUnder(prefix), { ...FIRST, revision });
}

/** Reads the last key before one that was created at this revision. */
export function aheadOp(prefix: Bytes, created: number): Operation {
  return rangeOp(keysUnder(prefix), { ...LAST, maxCreateRevision: created - 1 });
}

/** Appends a key to a wait queue, unless the lease is already queued. */
export function joining(prefix: Bytes, lease: LeaseId, value: Bytes): TxnRequest {
  const key = waitQueueKey(prefix, lease);
  const request = [rangeOp(oneKey(key)), firstOp(prefix)];
  return txnOf([createdAt(key, 0)], [putOp(key, value, lease), ...request], request);
}

/** Returns the key of the lease and the head of the queue. @param result of `joining` */
export function afterJoining(result: TxnResult): { readonly own: KeyValue; readonly first: KeyValue } {
  const at = result.succeeded ? 1 : 0;
  return { own: foundAt(result, at)[0]!, first: foundAt(result, at + 1)[0]! };
}

/** The head of a wait queue as of a revision. */
export interface First extends AsOf {
  /** undefined: the queue is empty. */
  readonly first: KeyValue | undefined;
}

/**
 * Yields the head of a wait queue, now and after each change: another key, a new value, or none. Ends without an error when the signal
 * fires.
 * @param read runs a read-only transaction
 */
export async function* followFirst(
  store: Pick<Store, "watch">,
  read: (request: TxnRequest) => Promise<TxnResult & AsOf>,
  prefix: Bytes,
  signal: AbortSignal | undefined,
): AsyncGenerator<First, void, void> {
  let last: number | undefined; // revision of the key; 0: there was none
  try {
    while (!signal?.aborted) {
      const seen = await read(txnOf([], [firstOp(prefix)]));
      const [first] = foundAt(seen, 0);
      const version = first?.modRevision ?? 0;
      if (version !== last) yield { first, revision: seen.revision };
      last = version;
      // While the queue has a head, only its changes matter; otherwise the first key that is created.
      const range = first === undefined ? keysUnder(prefix) : oneKey(first.key);
      try {
        for await (const { events } of store.watch({ ...range, startRevision: seen.revision + 1, resumes: true, signal })) {
          const end = first === undefined ? 0 : events.findIndex(({ type }) => type === "delete");
          for (const { kv } of end < 0 ? events : events.slice(0, end)) {
            last = kv.modRevision;
            yield { first: kv, revision: last };
          }
          if (end >= 0) break; // find the next one
        }
      } catch (error) {
        if (!isCompacted(error)) throw error;
      }
    }
  } catch (error) {
    if (!signal?.aborted) throw error;
  }
}

/** Creates the wait queue under a prefix. @param value returns the value of the session's key. Default: empty */
export function leaseWaitQueue(context: RecipeContext, prefix: Bytes, value = (): Bytes => EMPTY): WaitQueue {
  const enteredAt = (session: Session, ownSession: boolean, own: KeyValue, first: KeyValue | undefined): Entered => {
    const entry = entryAt(session, ownSession, own);
    const ahead = aheadOp(prefix, entry.created);
    const untilGranted = (signal: AbortSignal): Promise<void> => untilNothingAhead(context, entry, ahead, ([last]) => last, signal);
    return { entry, granted: first?.key === entry.key, untilGranted };
  };
  return {
    prefix,
    join: async (session, ownSession) => {
      const { own, first } = afterJoining(await putForSession(context, session, joining(prefix, session.id, value())));
      return enteredAt(session, ownSession, own, first);
    },
    find: async (session, signal) => {
      const request = txnOf([], [rangeOp(oneKey(waitQueueKey(prefix, session.id))), firstOp(prefix)]);
      const seen = await commit(context, request, { signal });
      const [own] = foundAt(seen, 0);
      if (own === undefined) throw entryGone(session, true);
      return enteredAt(session, true, own, foundAt(seen, 1)[0]);
    },
    blockedWhile: async ({ key }) => {
      const [first] = foundAt(await commit(context, txnOf([], [firstOp(prefix)])), 0);
      return first === undefined || first.key === key ? [] : [createdAt(first.key, first.createRevision)];
    },
    countAhead: async ({ created }) => {
      // The count in a response is that of the whole range, whatever the bounds of revisions.
      const before = readOf(keysUnder(prefix), { maxCreateRevision: created - 1, keysOnly: true });
      return (await readKeys(context, before)).kvs.length;
    },
    // Only this session's key has the lease in its name. Deleting it also checks the caller's permission if there is no lease.
    leave: async (lease, also) => void (await commit(context, txnOf([], [deleteOp(oneKey(waitQueueKey(prefix, lease))), ...also]))),
  };
}

/** Holds if a wait queue is empty. A compare of a range holds if it holds for each key, and no key was created at revision 0. */
export function isEmpty(prefix: Bytes): Compare {
  return isAt("create", keysUnder(prefix), 0);
}

/** Joins a wait queue only if it is empty. @returns undefined if it is not */
export async function joinIfEmpty(
  context: RecipeContext,
  prefix: Bytes,
  value: Bytes,
  session: Session,
  ownSession: boolean,
): Promise<WaitQueueEntry | undefined> {
  const key = waitQueueKey(prefix, session.id);
  const joining = [putOp(key, value, session.id), firstOp(prefix)];
  const result = await putForSession(context, session, txnOf([isEmpty(prefix)], joining, [firstOp(prefix)]));
  const first = foundAt(result, result.succeeded ? 1 : 0)[0]!;
  return first.key === key ? entryAt(session, ownSession, first) : undefined;
}

function entryAt(session: Session, ownSession: boolean, { key, createRevision }: KeyValue): WaitQueueEntry {
  return { session, ownSession, key, created: createRevision, beside: [] };
}
