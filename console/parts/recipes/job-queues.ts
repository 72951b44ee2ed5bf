/** Finds the queues of jobs: by the name of a job, and those that are left of removed jobs. */
import { send } from "../../api.ts";
import { DEFAULT_PREFIX, listJobTargets } from "./jobs.ts";
import { namesAt } from "./names-of.ts";
import { type QueueState, getQueue, unlessUnknown } from "./queue-states.ts";

/** @param name of a job as the list shows it, or of its queue @throws QuorateError */
export async function queueOfJob(name: string, signal: AbortSignal): Promise<string> {
  if (name.startsWith(DEFAULT_PREFIX)) return name;
  const isQueue = (await listJobTargets(signal)).some(({ queue }) => queue === name);
  return isQueue ? name : DEFAULT_PREFIX + name;
}

/** The queues of jobs that have dead letters, but no push target any more. @throws QuorateError */
export async function readRemovedJobs(signal: AbortSignal): Promise<readonly { readonly queue: string; readonly dead: number }[]> {
  const declared = new Set((await listJobTargets(signal)).map(({ queue }) => queue));
  const removed = [];
  // "-" sorts just before the dot of the prefix.
  for (let after: string | undefined = DEFAULT_PREFIX.replace(".", "-"); after !== undefined;) {
    const { names, last } = await namesAt("queues", signal, after);
    for (const queue of names.filter((name) => name.startsWith(DEFAULT_PREFIX) && !declared.has(name))) {
      const state = await send<QueueState>(getQueue(encodeURIComponent(queue)), signal).catch(unlessUnknown);
      if (state !== undefined && state.dead > 0) removed.push({ queue, dead: state.dead });
    }
    after = last !== undefined && (last < DEFAULT_PREFIX || last.startsWith(DEFAULT_PREFIX)) ? last : undefined;
  }
  return removed;
}
