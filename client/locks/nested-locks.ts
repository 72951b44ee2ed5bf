/**
 * Refuses a call that would wait forever for the lock of its own caller. Only the asynchronous context tells such a call from a concurrent
 * one, which may share the client and the session, and is right to wait. So nothing is refused in a runtime without `AsyncLocalStorage`.
 */
import { errConflict } from "../../core/errors.ts";
import type { RecipeContext, Store } from "../../core/recipes/client-port.ts";
import type { LockOptions } from "../../core/recipes/locks/lock.ts";
import { prefixOf } from "../../core/recipes/names.ts";
import type { Hold } from "../../core/recipes/session/hold.ts";
import { storesFromEnv } from "../env.ts";
import type { HttpStore } from "../transport/http-store.ts";

/** A lock under which the current code was called. */
interface OuterLock {
  readonly store: Store;
  readonly hold: Hold;
}

interface LockStorage {
  run<T>(locks: readonly OuterLock[], work: () => T): T;
  getStore(): readonly OuterLock[] | undefined;
}

interface AsyncHooks {
  readonly AsyncLocalStorage?: new () => LockStorage;
}

interface Globals extends AsyncHooks {
  readonly process?: { getBuiltinModule?(name: string): AsyncHooks | undefined };
}

/** Created on first use. null: the runtime has none. */
let storage: LockStorage | null | undefined;

/** An import would break bundles for other runtimes. Edge runtimes have the class as a global, and a `process` whose functions throw. */
function createStorage(globals: Globals): LockStorage | null {
  const Storage = globals.AsyncLocalStorage ?? globals.process?.getBuiltinModule?.("node:async_hooks")?.AsyncLocalStorage;
  return Storage === undefined ? null : new Storage();
}

function outerLocks(): readonly OuterLock[] {
  return storage?.getStore()?.filter(({ hold }) => !hold.isReleased) ?? [];
}

/** A client from `connect` counts as another party, as when a test lets two of them compete. */
function isSameClient(one: Store, other: Store): boolean {
  if (!storesFromEnv.has(one) || !storesFromEnv.has(other)) return one === other;
  const { origin } = other as HttpStore;
  return (one as HttpStore).origin.every((part, index) => part === origin[index]);
}

/** Calls `work`, so that `refuseNested` knows of the hold in everything that it starts. */
export function runUnderLock<T>({ store }: RecipeContext, hold: Hold, work: () => T): T {
  if (storage === undefined) storage = createStorage(globalThis as Globals);
  return storage === null ? work() : storage.run([...outerLocks(), { store, hold }], work);
}

/** @throws QuorateError `conflict` if the call has no time limit, and its caller holds the lock */
export function refuseNested(context: RecipeContext, name: string, { wait, id }: LockOptions): void {
  if (wait !== undefined) return;
  // A call with the holder's own ID gets the same hold.
  const blocks = ({ store, hold }: OuterLock): boolean =>
    isSameClient(store, context.store) && hold.lease !== id && hold.key.startsWith(prefixOf("locks", name));
  if (!outerLocks().some(blocks)) return;
  throw errConflict(
    `the lock ${JSON.stringify(name)} is held by the function that has made this call, so it would wait forever. ` +
      "Pass the hold on and call hold.reenter(), or set wait if that function does not await this call",
  );
}
