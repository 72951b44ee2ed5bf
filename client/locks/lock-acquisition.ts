/** The steps of `acquireLock` and `tryLock`: request the lock, add the keys that are read with it, and undo the grant if that fails. */
import { CLEAN_UP, cleanUp } from "../../core/recipes/clean-up.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import type { LockOptions } from "../../core/recipes/locks/lock.ts";
import { prefixOf, segmentOf } from "../../core/recipes/names.ts";
import { Hold } from "../../core/recipes/session/hold.ts";
import { lastSeen, undoUnrenewed } from "../../core/recipes/session/undo.ts";
import { runOperation, withWaitTimeout } from "../operations/operation.ts";
import { unless } from "../wire/calls.ts";
import type { OperationStore } from "../wire/wire.ts";
import { type Resource, acquireOrLeave } from "./acquisition.ts";
import { LockHold } from "./lock-hold.ts";
import { type LockRead, type LockReadOptions, LockReader, strictValues } from "./lock-reads.ts";

/** The options of a lock, with or without keys to read. */
export type AnyLockOptions = Partial<LockReadOptions<LockRead>>;

/** Requests a lock. @returns null if it is not granted */
type LockRequest = (context: RecipeContext, name: string, options: LockOptions, reader: LockReader | undefined) => Promise<Hold | null>;

/** Describes a lock to the functions that all kinds of locks share. */
export function lockResource(name: string, { owner }: LockOptions = {}): Resource<Hold> {
  return {
    what: `the lock ${JSON.stringify(name)}`,
    prefix: prefixOf("locks", name),
    at: `/v1/locks/${segmentOf(name)}`,
    query: { owner },
    held: (context, entry) => new Hold(context, entry),
  };
}

/** Acquires a lock, and adds the values of `options.read` to its hold. If they cannot be read or decoded, the lock is released. */
export async function acquireAndRead(
  context: RecipeContext,
  name: string,
  options: AnyLockOptions,
  request: LockRequest,
): Promise<Hold | null> {
  const reader = options.read === undefined ? undefined : new LockReader(context, options.read, options);
  if (reader) await reader.checkPermission();
  const seenBefore = lastSeen(context);
  const hold = await request(context, name, options, reader);
  if (hold === null) return null;
  try {
    const values = reader ? await reader.values(hold) : {};
    return new LockHold(context, hold, strictValues(values));
  } catch (error) {
    await undoHold(context, hold, seenBefore);
    throw error;
  }
}

/** Waits for the lock. @throws QuorateError `held` on timeout */
export const requestAndWait: LockRequest = (context, name, options, reader) =>
  withWaitTimeout(context, options, (timed) => {
    const onServer = (store: OperationStore): Promise<Hold> =>
      acquireOrLeave(context, reader?.wrap(store) ?? store, lockResource(name, options), timed);
    return runOperation("acquireLock", [context, name, timed], onServer);
  });

/** Gets the lock only if it is free and has no waiters. */
export const requestIfFree: LockRequest = (context, name, options, reader) => {
  const onServer = (store: OperationStore): Promise<Hold | null> => {
    const granted = acquireOrLeave(context, reader?.wrap(store) ?? store, lockResource(name, options), { ...options, wait: 0 });
    return unless("held", granted, null);
  };
  return runOperation("tryLock", [context, name, options], onServer);
};

/** Gives up the hold of a call that fails. @param seenBefore the newest revision that the client knew before the call */
async function undoHold(context: RecipeContext, hold: Hold, seenBefore: number): Promise<void> {
  const { session, ownSession, created } = hold.entry;
  const isOlderThanCall = created <= seenBefore;
  const isOnlyUserOfLease = ownSession && !session.mayBeShared;
  if (isOlderThanCall) {
    // The call has only found it by its lease, so it stays held.
    hold.handOver();
    if (ownSession) session.detach();
  } else if (isOnlyUserOfLease) {
    session.detach();
    await undoUnrenewed(context, session.ttlSeconds, () => context.store.revoke(session.id, CLEAN_UP));
  } else await cleanUp(context, hold.release());
}
