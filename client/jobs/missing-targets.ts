/** Finds jobs whose messages wait because their queue has no target, as after a rollback without a sync. */
import { within } from "../../core/recipes/scope.ts";
import type { FullClient } from "../full-client.ts";
import { listQueues } from "../queues/queue-messages.ts";
import { getTarget } from "../push/target.ts";
import { warnOnce } from "../warnings.ts";

const CHECK_INTERVAL_MS = 60_000;
const CHECK_TIMEOUT_MS = 1_000;

/** Returns a function that warns if the queue has no target. It asks the store at most once a minute, and never fails. */
export function createTargetCheck(queue: string): (q: FullClient) => Promise<void> {
  let checkedMs = -Infinity;
  return async (q) => {
    const nowMs = q.host.monotonicMs();
    // The clock can go back if `configure` replaces the client.
    if (Math.abs(nowMs - checkedMs) < CHECK_INTERVAL_MS) return;
    checkedMs = nowMs;
    const target = await within(q.host, [], CHECK_TIMEOUT_MS, (signal) => getTarget(q, queue, { signal })).catch(() => undefined);
    if (target === null) warnOnce(`${queue} has no target, so its messages wait. Run jobs.sync from a release that defines this job.`);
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
