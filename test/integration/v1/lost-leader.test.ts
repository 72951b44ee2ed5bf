/** Requests at a follower when the leader's machine fails without closing its connections: see core/replica/cluster/leader-calls.ts. */
import { expect, test } from "vitest";
import type { Id } from "../../support/members/lab-cluster.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";

const UNKNOWN = [503, { outcome: "unknown" }];

/** Runs work as the leader vanishes. @returns its result, after checking that it has ended soon after the election */
async function withLostLeader<T>(cluster: V1Cluster, work: () => Promise<T>): Promise<T> {
  const { lab, time, members } = cluster;
  await cluster.sync();
  lab.closeAfterMs = 8_000;
  lab.isolate(lab.leader!, 60_000);
  const result = work();
  while (["0", members[0]!.memberId].includes(members[1]!.status().leaderId)) await time.sleep(10);
  const electedAtMs = time.now;
  await result;
  expect(time.now - electedAtMs).toBeLessThan(500);
  return result;
}

test.each<[string, Parameters<V1Cluster["request"]>, unknown[]]>([
  ["a put", ["PUT", "/v1/kv/a", "v"], UNKNOWN],
  ["a rate limit", ["POST", "/v1/limits/l/s?limit=9&per=1h"], UNKNOWN],
  ["a release", ["DELETE", "/v1/locks/a/77"], [204, {}]],
  ["a renewal", ["PUT", "/v1/leases/77"], [200, {}]],
  ["a query for a lease", ["GET", "/v1/leases/77"], [200, {}]],
])("%s ends with the election", (_, request, expected) =>
  V1Cluster.run(async (cluster) => {
    await cluster.request("POST", "/v1/locks/a?id=77&ttl=1m")(0);
    const reply = await withLostLeader(cluster, () => cluster.request(...request)(1));
    expect([reply.status, JSON.parse((await reply.text()) || "{}")]).toMatchObject(expected);
  }),
);

test("the client completes an addition at the new leader", () =>
  V1Cluster.run(async (cluster) => {
    const counter = cluster.client((deliver) => deliver(1)).counter("c");
    await counter.add(1);
    expect(await withLostLeader(cluster, () => counter.add(1))).toBe(2n);
  }));

test("a former leader that responds may take longer than an election timeout", () =>
  V1Cluster.run(async ({ lab, time, members }) => {
    members[0]!.forwarding!.handler = () => time.sleep(5_000).then(() => "done");
    const reply = members[2]!.forwarding!.send({}, 0, new AbortController().signal);
    await time.sleep(50);
    await lab.replica(lab.leader!).reconfigure({ op: "moveLeader", id: members[1]!.memberId });
    expect(await reply).toBe("done");
  }));

test.each([
  ["POST", "/v1/locks/a?wait=30s&id=77", "unknown"],
  ["GET", "/v1/kv/a?wait=30s", "none"],
])("%s %s ends as soon as its member has no leader, although it has not begun to wait", (method, path, outcome) =>
  V1Cluster.run(async (cluster) => {
    const { lab, time, members } = cluster;
    await cluster.sync();
    lab.closeAfterMs = 8_000;
    lab.isolate(members[1]!.memberId as Id, 60_000);
    const leaderlessAtMs = new Promise<number>((resolve) => members[1]!.onLeaderless!(() => resolve(time.now)));
    const reply = await cluster.request(method, path)(1);
    expect([time.now, await reply.json()]).toMatchObject([await leaderlessAtMs, { code: "no_leader", outcome }]);
  }),
);

test("without a leader, the stream of a topic has status 200 and an error event, so that an EventSource tries again", () =>
  V1Cluster.run(async (cluster) => {
    const { lab, time, members } = cluster;
    await cluster.sync();
    lab.isolate(lab.leader!, 60_000);
    while (members[0]!.isLeaderless !== true) await time.sleep(100);
    const reply = await cluster.request("GET", "/v1/topics/news", undefined, { accept: "text/event-stream" })(0);
    expect([reply.status, await reply.text()]).toEqual([200, expect.stringMatching(/^event: error\n.*no_leader/)]);
  }));
