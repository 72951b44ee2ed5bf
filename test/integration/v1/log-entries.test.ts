/** What an uncontended operation costs in the log. operations.test.ts ensures that each operation has a sample. */
import { expect, test } from "vitest";
import { REQUEST_ID_PREFIX } from "../../../core/recipes/request-id.ts";
import { isSharedLease } from "../../../core/store/lease/shared-lease-ids.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";
import type { SampleServer } from "../../support/v1/sample.ts";
import { SAMPLES } from "../../support/v1/samples.ts";

const WRITES = SAMPLES.filter(({ method, status }) => method !== "GET" && status < 400);
/** Long enough for the records that are written after a reply. */
const SETTLE_MS = 20;

/** Operations that are several steps by nature, or too rare to be worth a `replay`. */
const SEVERAL_ENTRIES = [
  // A graceful leave writes a marker, which the revocation of the lease then deletes.
  ...["services", "groups", "pools"].map((kind) => `DELETE /v1/${kind}/{name}/{id}`),
  "DELETE /v1/registrations/{lease}",
  // The permission of the caller is checked apart from the write, which keeps the author.
  "POST /v1/schedules/{name}/pause",
  "POST /v1/schedules/{name}/resume",
  "POST /v1/schedules/{name}/run",
];
const SEVERAL_WITH_ID = [
  "POST /v1/tokens/void",
  "PUT /v1/roles/{name}",
  "POST /v1/roles/{name}/grant",
  "POST /v1/roles/{name}/revoke",
  "POST /v1/queues/{name}/dead/{id}/redrive",
  "POST /v1/queues/{name}/dead/redrive",
  "POST /v1/queues/{name}/retries/{id}/run",
  "POST /v1/queues/{name}/retries/run",
  "DELETE /v1/queues/{name}/dead",
  "DELETE /v1/expired-services/{name}",
  "PUT /v1/required-services/{name}",
  "DELETE /v1/required-services/{name}",
  "PUT /v1/retired-services/{name}",
  "PUT /v1/barriers/{name}", // if it is closed already, the failed write cannot record the reply
];

const requestId = (n: number): Record<string, string> => ({ "idempotency-key": REQUEST_ID_PREFIX + `${n}f`.padEnd(24, "0") });

/** The number of log entries that a request causes, without the grants of shared leases, which happen once in a slice of time. */
async function entriesOf(cluster: V1Cluster, send: () => Promise<Response>): Promise<number> {
  const settled = async (): Promise<number> => {
    await cluster.time.sleep(SETTLE_MS);
    await cluster.sync();
    return cluster.members[0]!.status().appliedIndex - cluster.lab.leases().filter(isSharedLease).length;
  };
  const before = await settled();
  await (await send()).text();
  return (await settled()) - before;
}

test.each([
  ["without a key", (): Record<string, string> => ({}), SEVERAL_ENTRIES],
  ["with a request ID", requestId, [...SEVERAL_ENTRIES, ...SEVERAL_WITH_ID]],
])("an operation %s is at most one log entry", (_, headersOf, exceptions) =>
  V1Cluster.run(async (cluster) => {
    const server: SampleServer = {
      call: async (...request) => JSON.parse((await (await cluster.request(...request)(0)).text()) || "{}") as Record<string, unknown>,
    };
    const costly: string[] = [];
    for (const [n, sample] of WRITES.entries()) {
      const { path, body, headers } = await sample.request(server);
      const entries = await entriesOf(cluster, () => cluster.request(sample.method, path, body, { ...headers, ...headersOf(n) })(0));
      if (entries > 1) costly.push(`${sample.method} ${sample.path}`);
      for (const lease of cluster.lab.leases()) await cluster.members[0]!.keepAlive(lease);
    }
    expect(new Set(costly)).toEqual(new Set(exceptions));
  }),
);

test("a key that is written again and again with a TTL has one lease, and none once it is deleted", () =>
  V1Cluster.run(async (cluster) => {
    for (let n = 0; n < 5; n++) await cluster.request("PUT", "/v1/kv/session?ttl=24h", "v", n % 2 === 0 ? requestId(n) : {})(n % 3);
    await cluster.sync();
    expect(cluster.lab.leases()).toHaveLength(1);
    await cluster.request("DELETE", "/v1/kv/session")(0);
    await cluster.sync();
    expect(cluster.lab.leases()).toEqual([]);
  }));

test("the SDK's lock and its release are one entry each, and leave no lease", () =>
  V1Cluster.run(async (cluster) => {
    const q = cluster.client();
    const before = cluster.members[0]!.status().appliedIndex;
    await (await q.lock("a")).release();
    await cluster.time.sleep(SETTLE_MS);
    expect([cluster.members[0]!.status().appliedIndex - before, cluster.lab.leases()]).toEqual([2, []]);
  }));

test("a lock on the lease of a session is one entry, and so is each of several concurrent acquisitions", () =>
  V1Cluster.run(async (cluster) => {
    await cluster.request("POST", "/v1/leases", { id: "7", ttl: "15s" })(0);
    expect(await entriesOf(cluster, () => cluster.request("POST", "/v1/locks/a?id=7", undefined, requestId(7))(0))).toBe(1);
    const join = (id: number): Promise<Response> => cluster.request("POST", `/v1/locks/b?id=${id}&queue`, undefined, requestId(id))(0);
    expect(await entriesOf(cluster, async () => (await Promise.all([1, 2, 3].map(join)))[0]!)).toBe(3);
  }));
