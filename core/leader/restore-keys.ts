/**
 * The keys that a restore leaves for the jobs of a store.
 *
 *     /quorate/restore/paused     exists while jobs are paused, so that a copy and its original do not both run them
 *     /quorate/restore/revision   the revision after which the original may have used the same message numbers
 */
import { ascii } from "../bytes/bytes.ts";
import type { StoreView } from "../store/store-view.ts";
import { readKey } from "../replica/read-keys.ts";

export const RESTORE_PREFIX = ascii("/quorate/restore/");
export const PAUSED_KEY = ascii(`${RESTORE_PREFIX}paused`);
export const RESTORED_REVISION_KEY = ascii(`${RESTORE_PREFIX}revision`);

export const RESUME_COMMAND = "quorate jobs resume";

const PAUSED = `this store is a restored copy, a mirror, or was paused by a command, so its push targets, schedules, subscriptions and health checks are paused. To resume them, run at its endpoint: ${RESUME_COMMAND}`;

/** Every job asks before each piece of work, so the key is read once per revision. */
const lastRead = new WeakMap<StoreView, { readonly revision: number; readonly isPaused: boolean }>();

/** Whether the schedules, subscriptions, push targets and health checks of a store are all paused. */
export function areJobsPaused(store: StoreView): boolean {
  const last = lastRead.get(store);
  if (last?.revision === store.revision) return last.isPaused;
  const isPaused = readKey(store, PAUSED_KEY) !== undefined;
  lastRead.set(store, { revision: store.revision, isPaused });
  return isPaused;
}

/** The `problem` of every job while the store is paused; otherwise null. */
export function pauseProblem(store: StoreView): string | null {
  return areJobsPaused(store) ? PAUSED : null;
}

/** Whether a message was added after the store was restored. Its ID begins with the revision that added it. */
export function isAddedAfterRestore(store: StoreView, messageId: string): boolean {
  const restored = readKey(store, RESTORED_REVISION_KEY);
  return restored !== undefined && Number.parseInt(messageId, 10) > Number(restored.value);
}
