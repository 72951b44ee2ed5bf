/** Scans a member's own store for failed messages and critical services. Checks no permission of the caller. */
import { unsliced } from "../flow/steps.ts";
import { kindPrefix } from "../recipes/names.ts";
import { failuresPrefix, queueOfSegment } from "../recipes/push/target-keys.ts";
import { STATE, itemIn, queueKey } from "../recipes/queues/queue-keys.ts";
import { withoutUserJson } from "../recipes/registry/entry-values.ts";
import { servicesIn } from "../recipes/registry/services.ts";
import { keysUnder, readOf } from "../recipes/requests.ts";
import { hasKeys, scanKeys } from "../replica/read-keys.ts";
import type { HealthServices } from "./services.ts";
import { PERSISTENT } from "../leader/push-health.ts";
import { QUEUES_AT_ONCE, queuesUnder } from "./undeclared-jobs.ts";
import { cached } from "../leader/scan-cache.ts";

const PAGE_KEYS = 500;
/** How many messages of each state are searched. A retry that is due keeps its number, so it is among the first visible ones. */
const SEARCHED_MAX = [
  [STATE.visible, PAGE_KEYS],
  [STATE.inFlight, 10_000],
  [STATE.delayed, 10_000],
] as const;

/** The number of dead letters in a queue. */
export interface DeadLetters {
  readonly queue: string;
  readonly count: number;
}

/** Returns the queues that have dead letters. Loads no message. */
export function findDeadLetters(services: HealthServices): Promise<readonly DeadLetters[]> {
  // A scan yields first, which would put a scrape of the metrics behind all queued reads.
  if (queuesUnder(services, "").next().done === true) return Promise.resolve([]);
  return cached(services, "dead", async () => {
    const found: DeadLetters[] = [];
    let scanned = 0;
    for (const segment of queuesUnder(services, "")) {
      if (++scanned % QUEUES_AT_ONCE === 0) await services.scheduler.pause();
      const queue = queueOfSegment(segment);
      if (queue === undefined) continue;
      const { count } = services.member.store.range(readOf(keysUnder(queueKey(queue, STATE.dead)), { countOnly: true }));
      if (count > 0) found.push({ queue, count });
    }
    return found;
  });
}

/** Counts the dead letters of all queues. */
export async function countDeadLetters(services: HealthServices): Promise<number> {
  return (await findDeadLetters(services)).reduce((sum, { count }) => sum + count, 0);
}

/** Whether a pushed message keeps failing. The health of the target does not show that, because each success resets it. */
export async function hasFailingMessage(services: HealthServices, queue: string): Promise<boolean> {
  if (!hasKeys(services.member.store, keysUnder(failuresPrefix(queue)))) return false;
  const addedAtMs = await cached(services, `failing/${queue}`, async () => {
    let oldestMs = Infinity;
    for (const [state, max] of SEARCHED_MAX) {
      // The last delivery of a message in flight may still succeed.
      const deliveriesMin = PERSISTENT.count + (state === STATE.inFlight ? 1 : 0);
      let scanned = 0;
      for await (const { kvs } of scanKeys(services, keysUnder(queueKey(queue, state)), { limit: PAGE_KEYS, keysOnly: true })) {
        const failing = kvs.flatMap(({ key }) => itemIn(key) ?? []).filter(({ deliveries }) => deliveries >= deliveriesMin);
        oldestMs = Math.min(oldestMs, ...failing.map(({ putAt }) => putAt ?? 0));
        if ((scanned += kvs.length) >= max) break;
      }
    }
    return oldestMs;
  });
  return services.host.clockMs() - addedAtMs >= PERSISTENT.ms;
}

/** Counts the services that have a critical instance. */
export function countCriticalServices(services: HealthServices): Promise<number> {
  return cached(services, "critical", async () => {
    const names = new Set<string>();
    for await (const { kvs } of scanKeys(services, keysUnder(kindPrefix("services")), { limit: PAGE_KEYS })) {
      // Parsing every instance would dominate the run time.
      for (const [name, instances] of unsliced(servicesIn(kvs.filter(({ value }) => value.includes("critical")).map(withoutUserJson))))
        if (instances.some(({ status }) => status === "critical")) names.add(name);
    }
    return names.size;
  });
}
