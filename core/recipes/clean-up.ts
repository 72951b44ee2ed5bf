/** Undoes what a failed call may have left in the store, before a host that freezes functions after their response can interrupt it. */
import type { RecipeContext } from "./client-port.ts";
import type { QueuedCallOptions } from "./queueing.ts";
import { isTransient, jittered } from "./retry.ts";
import { unlessAborted, within } from "./scope.ts";

/** Enough for a round trip. The call may have failed because the store is unreachable, and its caller is waiting for that error. */
const CLEAN_UP_MS = 500;
const BACKOFF_MS = 50;
const BACKOFF_MS_MAX = 1_000;
/** How long the removal of an entry is retried. A store that restarts gives its lease a new TTL, so this can exceed the TTL. */
const REMOVAL_MS = 60_000;

/** Options of a call that `retryCleanUp` or `removeEventually` repeats. */
export const CLEAN_UP: QueuedCallOptions = { lane: "release", isCleanUp: true };

/**
 * Waits for cleanup that other clients depend on, such as leaving a wait queue, unless the host finishes background work. Never rejects:
 * what could not be removed expires with its TTL.
 * @param timeoutMs after this time, the work continues in the background
 */
export async function cleanUp(context: RecipeContext, work: Promise<unknown>, timeoutMs = CLEAN_UP_MS): Promise<void> {
  if (context.host.carriesOn) context.host.background(work.catch(() => {}));
  else await awaitCleanUp(context, work, timeoutMs);
}

/** Like `cleanUp`, but waits on every host. For work whose outcome the caller reports. */
export async function awaitCleanUp({ host }: RecipeContext, work: Promise<unknown>, timeoutMs: number): Promise<void> {
  const settled = work.catch(() => {});
  host.background(settled);
  await within(host, [], timeoutMs, (signal) => unlessAborted(settled, signal)).catch(() => {});
}

/**
 * Retries a clean-up during an outage, without keeping the process from exiting.
 * @param deadlineMs on the host's monotonic clock. It may move
 * @throws the last error
 */
export async function retryCleanUp({ host }: RecipeContext, attempt: () => Promise<unknown>, deadlineMs: () => number): Promise<void> {
  const { connection } = host;
  // Thousands of calls can fail in an outage. They need not all find out that it continues.
  const hasJustFailed = (): boolean => connection?.isDown === true && host.monotonicMs() - connection.failedMs < BACKOFF_MS_MAX;
  for (let backoffMs = BACKOFF_MS; ;) {
    try {
      return void (await attempt());
    } catch (error) {
      do {
        if (!isTransient(error) || host.monotonicMs() >= deadlineMs()) throw error;
        const ms = jittered(host, backoffMs);
        await (host.sleepUnref?.(ms) ?? host.sleep(ms));
        backoffMs = Math.min(2 * backoffMs, BACKOFF_MS_MAX);
      } while (hasJustFailed());
    }
  }
}

/** Like `retryCleanUp`, for the entry of a lease that nobody renews or uses again. */
export function removeEventually(context: RecipeContext, ttlSeconds: number, remove: () => Promise<unknown>): Promise<void> {
  const { host } = context;
  const keepsProcessAlive = host.sleepUnref === undefined;
  const untilMs = host.monotonicMs() + (keepsProcessAlive ? Math.min : Math.max)(ttlSeconds * 1_000, REMOVAL_MS);
  return retryCleanUp(context, remove, () => untilMs);
}
