/** Tests how a member without a log starts. test/cluster/members.test.ts does so with real members. */
import { expect, test } from "vitest";
import { type BootstrapOptions, bootstrapMember } from "./bootstrap.ts";

const self = { name: "m1", peerUrls: ["http://m1:2380"] };
const OPTIONS: BootstrapOptions = {
  state: "existing",
  initialCluster: [self],
  ...self,
  token: "t",
  fetchMembers: () => Promise.reject(new Error("nobody is there")),
  newDiskId: () => "9",
  sleep: () => Promise.resolve(),
  onNotice: () => {},
};

test("joining fails at once if --initial-cluster names no other member", async () => {
  const logged: string[] = [];
  const joining = bootstrapMember({ ...OPTIONS, onNotice: (message) => logged.push(message) }, null);
  await expect(joining).rejects.toThrow(/--initial-cluster-state is existing, but --initial-cluster names no other member/);
  expect(logged).toEqual([]);
});

test("joining is retried for a while, and the error lists the members that were tried", async () => {
  const initialCluster = [self, { name: "m2", peerUrls: ["http://m2:2380"] }];
  await expect(bootstrapMember({ ...OPTIONS, initialCluster }, null)).rejects.toThrow("http://m2:2380: nobody is there");
});
