/** Finds the jobs of `defineJobs` that have messages but no target. The queues of a set of jobs are called `SET.JOB`. */
import { type Bytes, successor } from "../bytes/bytes.ts";
import { QUEUES_PREFIX, targetKey } from "../recipes/push/target-keys.ts";
import { dueIn } from "../recipes/queues/queue-due.ts";
import { STATE, queueKey } from "../recipes/queues/queue-keys.ts";
import { keysUnder, oneKey, readOf } from "../recipes/requests.ts";
import type { KeyRange } from "../store/command.ts";
import { isAppNamespace } from "../access/app-namespace.ts";
import { hasKeys } from "../replica/read-keys.ts";
import type { HealthServices } from "./services.ts";

export const UNDECLARED_JOB = "it is missing, so messages wait: run jobs.sync from a release that defines this job, or delete the queue";

const DEFAULT_SET_PREFIX = "jobs.";
const JOB_QUEUE = /^([\w-]{1,100}\.)[\w-]{1,100}$/;
/** Queues that are checked between two pauses. */
export const QUEUES_AT_ONCE = 50;

/**
 * Returns the queues with due messages that neither a target nor a consumer takes. Reads a few keys of each queue.
 * @param declared the queues of declared jobs. Only their sets are searched, because other queues need no target. In an app, the default
 * set is searched too, which has no declared job until its first sync.
 */
export async function findUndeclaredJobs(services: HealthServices, declared: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  let count = 0;
  const prefixes = new Set(declared.flatMap((queue) => JOB_QUEUE.exec(queue)?.[1] ?? []));
  if (isAppNamespace(services.member.store.auth)) prefixes.add(DEFAULT_SET_PREFIX);
  for (const prefix of prefixes) {
    for (const queue of queuesUnder(services, prefix)) {
      if (JOB_QUEUE.test(queue) && isUnattended(services, queue)) found.push(queue);
      if (++count % QUEUES_AT_ONCE === 0) await services.scheduler.pause();
    }
  }
  return found;
}

/** Yields percent-encoded names. */
export function* queuesUnder(services: HealthServices, prefix: string): Generator<string> {
  const all = keysUnder((QUEUES_PREFIX + prefix) as Bytes);
  for (let key = firstKey(services, all); key !== undefined;) {
    const slash = key.indexOf("/", QUEUES_PREFIX.length);
    if (slash >= 0) yield key.slice(QUEUES_PREFIX.length, slash);
    key = firstKey(services, { ...all, key: slash < 0 ? successor(key) : keysUnder(key.slice(0, slash + 1) as Bytes).end });
  }
}

function isUnattended(services: HealthServices, queue: string): boolean {
  const has = (range: KeyRange): boolean => hasKeys(services.member.store, range);
  const expired = dueIn(queue, STATE.inFlight, services.host);
  const inFlight = { ...keysUnder(queueKey(queue, STATE.inFlight)), key: expired.end };
  if (has(oneKey(targetKey(queue))) || has(inFlight)) return false;
  return [keysUnder(queueKey(queue, STATE.visible)), dueIn(queue, STATE.delayed, services.host), expired].some(has);
}

function firstKey({ member }: HealthServices, range: KeyRange): Bytes | undefined {
  return member.store.range(readOf(range, { limit: 1, keysOnly: true, skipCount: true })).kvs[0]?.key;
}
