/**
 * Removes what a failed call has left in the store. A shared session would keep such an entry alive, and nobody would ever release it. The
 * removal is therefore retried in the background, and later calls of the session do not use the entry in the meantime.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { cleanUp, removeEventually, retryCleanUp } from "../clean-up.ts";
import type { RecipeContext } from "../client-port.ts";
import type { QueuedCallOptions } from "../queueing.ts";
import { createdAt, deleteOp, keysUnder, oneKey, readOf, txnOf } from "../requests.ts";
import { unlessAborted } from "../scope.ts";
import type { Session } from "./session.ts";

/** Prevents the requests of a failed call from taking effect later. Safe to repeat. @returns whether the call may have written an entry */
export type Cancel = () => Promise<boolean>;

/** Overlapping calls of one session for one resource, which share an entry. */
interface Calls {
  running: number;
  hasSucceeded: boolean;
  /** The latest revision that the client had seen before the first of them. Older entries are not theirs. */
  readonly seen: number;
  readonly cancels: Cancel[];
  /** Set once all have failed. Never rejects. */
  undone?: Promise<void>;
}

const callsBySession = /* @__PURE__ */ new WeakMap<Session, Map<Bytes, Calls>>();

/**
 * Runs a call that adds an entry to a shared session, and removes that entry if the call fails.
 * @param prefix of the resource's keys
 * @param cancelAfter returns undefined if the call has certainly left nothing after this error
 */
export async function undoIfFailed<T>(
  context: RecipeContext,
  { session, prefix, signal }: { readonly session: Session; readonly prefix: Bytes; readonly signal?: AbortSignal | undefined },
  call: () => Promise<T>,
  cancelAfter: (error: unknown) => Cancel | undefined,
): Promise<T> {
  const byPrefix = callsBySession.get(session) ?? new Map<Bytes, Calls>();
  callsBySession.set(session, byPrefix);
  for (let undone; (undone = byPrefix.get(prefix)?.undone);) await unlessAborted(undone, signal);
  const calls = byPrefix.get(prefix) ?? { running: 0, hasSucceeded: false, seen: lastSeen(context), cancels: [] };
  byPrefix.set(prefix, calls);
  calls.running++;
  try {
    const result = await call();
    calls.hasSucceeded = true;
    return result;
  } catch (error) {
    const cancel = cancelAfter(error);
    if (cancel) calls.cancels.push(cancel);
    throw error;
  } finally {
    if (--calls.running === 0) {
      if (calls.hasSucceeded || calls.cancels.length === 0) byPrefix.delete(prefix);
      else await cleanUp(context, (calls.undone = undo(context, session, prefix, calls).then(() => void byPrefix.delete(prefix))));
    }
  }
}

/** The latest revision in a response to this client; 0 if its store does not record that. */
export function lastSeen({ store }: RecipeContext): number {
  return (store as { readonly seen?: number }).seen ?? 0;
}

/** Never rejects: after a permanent error, the entry ends with the session. */
async function undo(context: RecipeContext, session: Session, prefix: Bytes, { cancels, seen }: Calls): Promise<void> {
  const unclaim = session.claim(prefix);
  const attempt = async (): Promise<void> => {
    const mayHaveWritten = await Promise.all(cancels.map((cancel) => cancel()));
    if (mayHaveWritten.includes(true)) await removeIfNewer(context, session, prefix, seen);
  };
  await retryCleanUp(context, attempt, () => session.validUntil).then(unclaim, unclaim);
}

/** Deletes the session's keys under a prefix, unless one existed at a revision or is held. A late copy of the request deletes nothing. */
async function removeIfNewer({ store }: RecipeContext, session: Session, prefix: Bytes, revision: number): Promise<void> {
  const options: QueuedCallOptions = { lane: "release" };
  const { kvs } = await store.range(readOf(keysUnder(prefix), { keysOnly: true }), options);
  const own = kvs.filter(({ lease }) => lease === session.id);
  const held = session.listClaims(prefix);
  if (own.length === 0 || own.some(({ key, createRevision }) => createRevision <= revision || held.includes(key))) return;
  const unchanged = own.map(({ key, createRevision }) => createdAt(key, createRevision));
  const deletions = own.map(({ key }) => deleteOp(oneKey(key)));
  await store.txn(txnOf(unchanged, deletions), options);
}

/** Waits briefly for `removeEventually`, which then continues in the background. Never rejects. */
export function undoUnrenewed(context: RecipeContext, ttlSeconds: number, remove: () => Promise<unknown>): Promise<void> {
  return cleanUp(context, removeEventually(context, ttlSeconds, remove));
}
