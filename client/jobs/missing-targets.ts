/** Finds jobs whose messages wait because their queue has no target, as after a rollback without a sync, or in another namespace. */
import { BoundedMap } from "../../core/bounded-map.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { within } from "../../core/recipes/scope.ts";
import { CACHES_MAX, cacheKey } from "../cached/cache-key.ts";
import type { FullClient } from "../full-client.ts";
import { listQueues } from "../queues/queue-messages.ts";
import { getTarget } from "../push/target.ts";
import type { HttpStore } from "../transport/http-store.ts";
import { warnOnce } from "../warnings.ts";

const CHECK_INTERVAL_MS = 60_000;
const CHECK_TIMEOUT_MS = 1_000;

/** Returns a function that warns if the queue has no target. It asks each store at most once a minute, and never fails. */
export function createTargetCheck(queue: string): (context: RecipeContext) => Promise<void> {
  const lastChecks = new BoundedMap<string, { atMs: number }>(CACHES_MAX);
  return async (context) => {
    const { store, host } = context;
    // Not by the client, because a Worker creates one for each request.
    const where = cacheKey((store as Partial<HttpStore>).origin ?? [host]);
    const lastCheck = lastChecks.use(where, () => ({ atMs: -Infinity }));
    const nowMs = host.monotonicMs();
    if (nowMs - lastCheck.atMs < CHECK_INTERVAL_MS) return;
    lastCheck.atMs = nowMs;
    const target = await within(host, [], CHECK_TIMEOUT_MS, (signal) => getTarget(context, queue, { signal })).catch(() => undefined);
    if (target !== null) return;
    warnOnce(
      `${queue} has no target in the store and namespace where it was enqueued, so its messages wait. Run jobs.sync for that namespace, from a release that defines this job.`,
      `${queue} ${where}`,
    );
  };
}

/** Logs the queues of a set that have waiting messages, but no job in `defined`. */
export async function logUndefinedJobs(
  q: FullClient,
  prefix: string,
  defined: ReadonlyMap<string, unknown>,
  log: (line: string) => void,
): Promise<void> {
  for await (const queue of listQueues(q, prefix)) {
    if (defined.has(queue) || !/^[\w-]+$/.test(queue.slice(prefix.length))) continue;
    const { visible, delayed, inFlight } = await q.queue(queue).state();
    const waiting = visible + delayed + inFlight;
    if (waiting > 0) log(`! the queue ${queue} keeps ${waiting} waiting ${waiting === 1 ? "message" : "messages"}`);
  }
}
