/** Undoes what a failed call may have left in the store, before a host that freezes functions after their response can interrupt it. */
import type { RecipeContext } from "./client-port.ts";
import { unlessAborted, within } from "./scope.ts";

/** Enough for a round trip. The call may have failed because the store is unreachable, and its caller is waiting for that error. */
const CLEAN_UP_MS = 500;

/**
 * Waits for cleanup that other clients depend on, such as leaving a wait queue, unless the host finishes background work. Never rejects:
 * what could not be removed expires with its TTL.
 * @param timeoutMs after this time, the work continues in the background
 */
export async function cleanUp({ host }: RecipeContext, work: Promise<unknown>, timeoutMs = CLEAN_UP_MS): Promise<void> {
  const settled = work.catch(() => {});
  host.background(settled);
  if (!host.carriesOn) await within(host, [], timeoutMs, (signal) => unlessAborted(settled, signal)).catch(() => {});
}
