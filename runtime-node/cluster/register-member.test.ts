/** When a joining member may remove another one, for replies that are hard to get from real members. */
import { expect, test } from "vitest";
import type { Cluster, MemberMessage } from "../connection/cluster.ts";
import { createLogger } from "../observability/logger.ts";
import { registerMember } from "./register-member.ts";

const SELF = { name: "m1", peerUrls: ["http://m1.test:2380"] };
const DOWN = { reachable: false };
const logger = createLogger("error", false);

/**
 * Cluster 1, which lists member 7 at the peer URL of `SELF`.
 * @param views what each endpoint reports about that member, or the error of the request
 */
function fakeCluster(views: readonly object[], former: MemberMessage = {}): { cluster: Cluster; changes: unknown[] } {
  const changes: unknown[] = [];
  const members = [{ ID: "7", name: SELF.name, peerURLs: SELF.peerUrls, ...former }];
  const cluster = {
    settings: { endpoints: Object.keys(views) },
    async call(path: string, message: object): Promise<object> {
      if (path === "cluster/member/list") return { header: { cluster_id: "1" }, members };
      changes.push([path, message]);
      return { member: { ID: "8" } };
    },
    async v1At(endpoint: string): Promise<object> {
      const view = views[Number(endpoint)];
      if (view instanceof Error) throw view;
      return { members: [{ id: "7", ...view }] };
    },
  };
  return { cluster: cluster as unknown as Cluster, changes };
}

test.each([
  ["no endpoint reports on it", fakeCluster([new Error("timeout")]), "cannot find out"],
  ["it still has a connection to one endpoint", fakeCluster([DOWN, { ...DOWN, version: "1" }]), "still responds"],
  ["it has another name", fakeCluster([DOWN], { name: "m2" }), 'already has the member "m2"'],
])("a member with the same peer URL is not removed if %s", async (_, { cluster, changes }, message) => {
  await expect(registerMember(cluster, SELF, undefined, logger)).rejects.toThrow(message);
  expect(changes).toEqual([]);
});

test("a learner is replaced by a learner", async () => {
  const { cluster, changes } = fakeCluster([DOWN], { isLearner: true });
  await registerMember(cluster, SELF, undefined, logger);
  expect(changes).toEqual([
    ["cluster/member/remove", { ID: "7" }],
    ["cluster/member/add", { peerURLs: SELF.peerUrls, isLearner: true }],
  ]);
});

test("an ID from another cluster is refused", async () => {
  const { cluster } = fakeCluster([DOWN]);
  await expect(registerMember(cluster, SELF, { clusterId: "2", memberId: "7" }, logger)).rejects.toThrow("is not in this cluster");
});
