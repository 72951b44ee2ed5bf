/** What an operation that opens a lease reports as done still exists after the leader has failed during any of its writes. */
import { describe, expect, test } from "vitest";
import type { FullClient } from "../../../client/all.ts";
import { REQUEST_ID_PREFIX } from "../../../core/recipes/request-id.ts";
import type { Id } from "../../support/members/lab-cluster.ts";
import { type Deliver, V1Cluster } from "../../support/members/v1-cluster.ts";
import { failLeaderAtEachWrite } from "./leader-failure.ts";

const ttl = "10m";
const url = "https://shop.test";

/** The server chooses the lease wherever it can. */
const REQUESTS: readonly (readonly [method: string, path: string, body?: unknown])[] = [
  ["POST", "/v1/leases", { ttl }],
  ["PUT", `/v1/kv/a?ttl=${ttl}`, "1"],
  ["PUT", `/v1/services/s/1?ttl=${ttl}`, { url }],
  ["PUT", `/v1/groups/g/1?ttl=${ttl}`, {}],
  ["PUT", `/v1/pools/p/1?ttl=${ttl}`, { capacity: 2 }],
  ["PUT", `/v1/barriers/b?ttl=${ttl}`],
  ["PUT", `/v1/tasks/t/workers/w?ttl=${ttl}`, {}],
  ["POST", `/v1/locks/l?ttl=${ttl}`],
  ["POST", `/v1/rwlocks/w/write?ttl=${ttl}`],
  ["POST", `/v1/semaphores/s?limit=1&ttl=${ttl}`],
  ["POST", `/v1/elections/e?ttl=${ttl}`, "me"],
  ["POST", `/v1/rendezvous/r?parties=1&ttl=${ttl}`],
];

const CALLS: Readonly<Record<string, (q: FullClient) => Promise<unknown>>> = {
  session: async (q) => q.kv.put("a", "1", { lease: await q.session({ ttl }) }),
  transaction: (q) => q.txn().put("a", "1", { ttl }).commit(),
  "announce, and replace": async (q) => [
    await q.services.announce("s", "1", { url }),
    await q.services.announce("s", "1", { url: `${url}:8443` }),
  ],
  register: (q) => q.services.register("s", "1", { address: "shop.test" }, { ttl }),
  group: (q) => q.group("g").join("me", { id: "1", ttl }),
  pool: (q) => q.pool("p").join("1", { capacity: 2 }, { ttl }),
  barrier: (q) => q.barrier("b").close({ ttl }),
  lock: (q) => q.lock("l", { ttl }),
  locks: (q) => q.locks(["a", "b"], { ttl }),
  rwlock: (q) => q.rwlock("w").read({ ttl }),
  semaphore: (q) => q.semaphore("s", 1).acquire(1, { ttl }),
  election: (q) => q.election("e").campaign("me", { ttl }),
  rendezvous: (q) => q.rendezvous("r", 1).enter({ ttl }),
  // These open leases that many keys share.
  topic: (q) => q.topic("t").publish("a"),
  limit: (q) => q.limiter("l", { limit: 2, per: "1h" }).take("me"),
  "idempotency key": (q) => q.counter("c").add(1, { idempotencyKey: "mine" }),
};

/** Delivers a request to one member, and after a server error to the next leader. */
async function deliverWithRetry({ lab, members, time }: V1Cluster, deliver: Deliver, member: number): Promise<Response> {
  const response = await deliver(member);
  if (response.status < 500) return response;
  for (;;) {
    const leader = [1, 2].find((at) => lab.isLeading(members[at]!.memberId as Id));
    if (leader !== undefined) return deliver(leader);
    await time.sleep(100);
  }
}

/** Returns the number of keys that a scenario leaves without a fault. */
function countKeysAfter(scenario: (cluster: V1Cluster) => Promise<unknown>): Promise<number> {
  return V1Cluster.run((cluster) => scenario(cluster).then(() => cluster.lab.keys().length));
}

describe.each([
  { name: "a follower repeats the write", member: 1, outageMs: 3_000 },
  { name: "the leader gives up and returns later", member: 0, outageMs: 15_000 },
])("$name", ({ member, outageMs }) => {
  test.for(REQUESTS)("%s %s", async ([method, path, body]) => {
    const headers = { "idempotency-key": `${REQUEST_ID_PREFIX}0123456789abcdef0123456789abcdef` };
    const scenario = async (cluster: V1Cluster): Promise<{ lease?: string }> => {
      const response = await deliverWithRetry(cluster, cluster.request(method, path, body, headers), member);
      const text = await response.text();
      expect(response.ok, text).toBe(true);
      return JSON.parse(text) as { lease?: string };
    };
    const keys = await countKeysAfter(scenario);
    await failLeaderAtEachWrite({ outageMs }, scenario, ({ lease }, { lab }, label) => {
      expect(lab.keys(), label).toHaveLength(keys);
      if (lease !== undefined) expect(lab.leases(), label).toContain(lease);
    });
  });
});

test.each(Object.entries(CALLS))("client: %s", async (_, call) => {
  const scenario = (cluster: V1Cluster): Promise<unknown> => call(cluster.client((deliver) => deliverWithRetry(cluster, deliver, 1)));
  const keys = await countKeysAfter(scenario);
  await failLeaderAtEachWrite({ outageMs: 3_000 }, scenario, (_result, { lab }, label) => expect(lab.keys(), label).toHaveLength(keys));
});
