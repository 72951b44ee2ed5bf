/** A member that restarts without a quorum still has every change of access that it applied before the crash. */
import { expect, onTestFinished, test, vi } from "vitest";
import { MemoryLogStorage } from "../../../adapters/memory/log-storage.ts";
import { IDS, LabCluster } from "../../../test/support/members/lab-cluster.ts";
import { VirtualTime } from "../../../testing/virtual-time.ts";
import { ascii } from "../../bytes/bytes.ts";
import { putOp, txnOf } from "../../recipes/requests.ts";
import type { AuthChange } from "../../store/auth/auth-change.ts";
import type { StoreCommand } from "../../store/command.ts";
import { REVOCATION_LIST, countRevocations } from "../../store/revocation-list.ts";
import { LATEST_STATE_VERSION } from "../../store/state-machine-version.ts";
import type { Replica } from "../replica.ts";

const SYNC_MS = 50;
const auth = (change: AuthChange): StoreCommand => ({ kind: "auth", change });
const put = (key: string): StoreCommand => ({ kind: "txn", ...txnOf([], [putOp(ascii(key), ascii("v"))]) });
const REVOKE_TOKEN = put(`${REVOCATION_LIST.key}id`);

/** Starts three members whose disks are slow and, like the file storage, lose a commit index that was not synced. */
async function startCluster() {
  const time = new VirtualTime();
  const cluster = await LabCluster.start(time, 1);
  const leader = cluster.replica(cluster.leader!);
  await time.run(leader.propose({ kind: "rules", rules: LATEST_STATE_VERSION }));
  for (const keyspace of [leader, leader.namespace("shop")]) {
    await time.run(keyspace.propose(auth({ op: "userAdd", name: "root", hash: null })));
    await time.run(keyspace.propose(auth({ op: "userGrant", name: "root", role: "root" })));
  }
  await time.advance(1_000);
  const { append } = MemoryLogStorage.prototype;
  const appends = vi.spyOn(MemoryLogStorage.prototype, "append").mockImplementation(async function (this: MemoryLogStorage, batch, sync) {
    if (!sync) return;
    await time.sleep(SYNC_MS);
    await append.call(this, batch, sync);
  });
  onTestFinished(async () => {
    await time.run(cluster.close());
    appends.mockRestore();
    time.close();
  });
  return { time, cluster, leader, appends };
}

const CHANGES: [name: string, change: (leader: Replica) => Promise<unknown>, isApplied: (member: Replica) => boolean][] = [
  ["enabled authentication", (leader) => leader.propose(auth({ op: "enable" })), ({ store }) => store.auth.enabled],
  [
    "a revoked role",
    (leader) => leader.propose(auth({ op: "userRevoke", name: "root", role: "root" })),
    ({ store }) => store.auth.user("root")?.roles.length === 0,
  ],
  ["a revoked token", (leader) => leader.propose(REVOKE_TOKEN), ({ store }) => countRevocations(store) === 1],
  [
    "enabled authentication in a namespace",
    (leader) => leader.namespace("shop").propose(auth({ op: "enable" })),
    (member) => member.namespace("shop").store.auth.enabled,
  ],
  [
    "a revoked token in a namespace",
    (leader) => leader.namespace("shop").propose(REVOKE_TOKEN),
    (member) => countRevocations(member.namespace("shop").store) === 1,
  ],
  [
    "a deleted namespace",
    (leader) => leader.changeNamespace({ op: "delete", name: "shop" }),
    (member) => member.existingNamespace("shop") === undefined,
  ],
];

for (const role of ["leader", "follower"]) {
  test.each(CHANGES)(`a ${role} that crashes right after applying it remembers %s`, async (_, change, isApplied) => {
    const { time, cluster, leader } = await startCluster();
    const id = IDS.find((one) => cluster.isLeading(one) === (role === "leader"))!;
    expect(isApplied(cluster.replica(id))).toBe(false);
    const changing = change(leader);
    while (!isApplied(cluster.replica(id))) await time.advance(5);
    cluster.isolate(id, 60_000);
    cluster.kill(id, 100);
    await time.run(changing);
    await time.advance(200);
    expect(isApplied(cluster.replica(id))).toBe(true);
    expect(cluster.differences).toEqual([]);
  });
}

test("writes between changes of access are applied in order", async () => {
  const { time, cluster, leader } = await startCluster();
  const writes: Promise<unknown>[] = [];
  for (let n = 0; n < 30; n++) {
    writes.push(leader.propose(n % 5 === 0 ? auth({ op: "roleAdd", name: `r${n}` }) : put(`k${n}`)));
    await time.advance(SYNC_MS / 5);
  }
  await time.run(Promise.all(writes));
  expect(cluster.keys("k")).toHaveLength(24);
  expect(cluster.differences).toEqual([]);
});

test("an ordinary write needs one sync on each member", async () => {
  const { time, leader, appends } = await startCluster();
  await time.run(leader.propose(put("k")));
  await time.advance(1_000);
  expect(appends.mock.calls.filter(([, sync]) => sync)).toHaveLength(IDS.length);
});
