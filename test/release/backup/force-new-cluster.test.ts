import { existsSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { DEPTH } from "../../support/runner/depth.ts";
import { FileLogStorage } from "../../../adapters/file-storage/file-log-storage.ts";
import { NodeFileSystem } from "../../../adapters/file-storage/node-file-system.ts";
import { applyChange, encodeConfig } from "../../../core/raft/config-change.ts";
import type { Config, Entry } from "../../../core/raft/types.ts";
import { type MemberMeta, parseMemberMeta } from "../../../core/replica/consensus/consensus-port.ts";
import type { Recovered } from "../../../core/replica/log-storage-port.ts";
import { encodeCommand } from "../../../core/store/command-codec.ts";
import { StateMachine } from "../../../core/store/state-machine.ts";
import { rangeOf } from "../../support/contracts/version-store-port.ts";
import { VolumeFileSystem, crashAfter } from "../../support/storage/each-crash.ts";
import { putOf, sampleState } from "../../support/storage/sample-backup.ts";
import { removeTempDir, tempDir } from "../../support/host/temp-dir.ts";
import { type ForcedNewCluster, finishNewCluster, forceNewCluster } from "../../../runtime-node/snapshot/force-new-cluster.ts";
import { snapshotOf, writeNewMember } from "../../../runtime-node/snapshot/new-cluster.ts";

const fileSystem = new NodeFileSystem();
const OLD_CLUSTER = "4660"; // hex 1234
const MEMBER = "1";
let dir = "";
let dataPath = "";

beforeEach(() => {
  dir = tempDir("force");
  dataPath = join(dir, "data");
  return () => removeTempDir(dir);
});

/** Member 1 of three: a snapshot at index 1 with the sample state, then puts of x0, x1 …, committed up to `commit`. */
async function survivor(
  puts: number,
  commit: number,
  members = ["1", "2", "3"],
  started: Partial<MemberMeta> = { boot: 1, foundedAt: 1000 },
): Promise<void> {
  const state = sampleState();
  const [alarm] = state.alarms();
  state.apply({ kind: "alarm", action: "deactivate", alarm: alarm!, time: 2000 }, { index: 8, term: 2 }); // it would refuse the puts
  await writeNewMember({
    directory: dataPath,
    identity: { clusterId: OLD_CLUSTER, memberId: MEMBER, diskId: "9" },
    members: members.map((id) => ({ id, meta: { name: `m${id}`, peerUrls: [`http://10.0.0.${id}:2380`], clientUrls: [], ...started } })),
    snapshot: (dataPath) => snapshotOf(state, dataPath),
    fileSystem,
  });
  const entries = Array.from({ length: puts }, (_, at): Entry => {
    const data = encodeCommand({ ...putOf(`x${at}`, "1"), time: 5000 + at });
    return { term: 3, index: 2 + at, kind: "data", data };
  });
  await append(entries, commit);
}

async function append(entries: readonly Entry[], commit: number): Promise<void> {
  const storage = new FileLogStorage({ directory: dataPath, fileSystem });
  await storage.open();
  await storage.append({ entries, hard: { term: 3, vote: null, commit } }, true);
  await storage.close();
}

const force = (): Promise<ForcedNewCluster> =>
  forceNewCluster({ directory: dataPath, name: "left", peerUrls: ["http://10.0.0.1:2380"], fileSystem, bumpRevision: 500 });

async function open(directory: string): Promise<{ recovered: Recovered; state: StateMachine }> {
  const storage = new FileLogStorage({ directory, fileSystem });
  const recovered = await storage.open();
  const state = new StateMachine({ quotaBytes: 1e9 });
  await state.restore(storage.readSnapshot(recovered.snapshot!.id));
  await storage.close();
  return { recovered, state };
}

const names = () => readdirSync(dir).toSorted();

test("all data on the disk becomes a cluster with one member, including uncommitted entries", async () => {
  await survivor(5, 4);
  const done = await force();
  if (done.kind !== "made") throw new Error(done.kind);
  expect(done).toMatchObject({ clusterIdBefore: OLD_CLUSTER, memberId: MEMBER, membersLeftBehind: 2, amnesiac: false });
  expect([done.entriesKept, done.entriesUncertain]).toEqual([5, 2]);
  expect(done.revision).toEqual({ revisionBefore: 11, revisionAfter: 511 });
  expect(done.keptDirectory).toBe(`${dataPath}.before-1234`);
  expect(names()).toEqual(["data", "data.before-1234"]);

  const { recovered, state } = await open(dataPath);
  expect(recovered.identity).toMatchObject({ clusterId: done.clusterId, memberId: MEMBER });
  expect(recovered.identity!.diskId).not.toBe("9");
  expect(done.clusterId).not.toBe(OLD_CLUSTER);
  expect(recovered.snapshot!.config).toEqual({
    voters: [MEMBER],
    outgoing: [],
    learners: [],
    learnersNext: [],
    removed: [],
    meta: { [MEMBER]: '{"name":"left","peerUrls":["http://10.0.0.1:2380"],"clientUrls":[]}' },
  });
  const { kvs } = state.range(rangeOf("\0", "\0"));
  expect(kvs.map(({ key }) => String(key))).toEqual(["a", "c", "x0", "x1", "x2", "x3", "x4"]);
  expect([state.revision, state.compactedRevision, state.alarms(), state.lease("7")?.keys]).toEqual([511, 511, [], ["c"]]);
  // The old directory is still complete.
  expect((await open(done.keptDirectory)).recovered.entries.length).toBe(5);
});

test("the new member records that the old cluster had no history budget", async () => {
  await survivor(1, 2, ["1", "2", "3"], { boot: 1 });
  await force();
  const { recovered } = await open(dataPath);
  expect(parseMemberMeta(recovered.snapshot!.config.meta[MEMBER]).predatesBudget).toBe(true);
});

test("a second run does nothing, since the member is the only one", async () => {
  await survivor(1, 2);
  const done = await force();
  const before = readFileSync(join(dataPath, "identity"), "utf8");
  expect(await force()).toEqual({ kind: "alone", clusterId: done.clusterId });
  expect([names(), readFileSync(join(dataPath, "identity"), "utf8").split("\n")[1]]).toEqual([
    ["data", "data.before-1234"],
    before.split("\n")[1],
  ]);
});

test("the newest configuration is used, whether committed or not", async () => {
  await survivor(0, 1, ["1"]);
  const { recovered } = await open(dataPath);
  const joint = applyChange(recovered.snapshot!.config, { add: [{ id: "2", meta: "{}", as: "voter" }] }) as Config;
  await append([{ term: 3, index: 2, kind: "config", data: encodeConfig(joint) }], 1);
  expect(await force()).toMatchObject({ kind: "made", membersLeftBehind: 1 });
});

test("a flag left on the command line does not remove members that were added since", async () => {
  await survivor(1, 2);
  const first = await force();
  const { recovered } = await open(dataPath);
  const grown = applyChange(recovered.snapshot!.config, { add: [{ id: "2", meta: "{}", as: "voter" }] }) as Config;
  await append([{ term: 3, index: 2, kind: "config", data: encodeConfig(grown) }], 2);
  await expect(force()).rejects.toMatchObject({ reason: "exists", message: expect.stringContaining("Start without the flag") as string });
  expect((await open(dataPath)).recovered.identity?.clusterId).toBe(first.clusterId);
  renameSync(`${dataPath}.before-1234`, join(dir, "away"));
  expect(await force()).toMatchObject({ kind: "made", clusterIdBefore: first.clusterId });
});

test("two remaining members become two clusters", async () => {
  const ids = new Set<string>();
  for (let n = 0; n < 3; n++) {
    dataPath = join(dir, `data-${n}`);
    await survivor(1, 2);
    ids.add((await force()).clusterId);
  }
  expect(ids.size).toBe(3);
});

test.each(["a directory", "a mount point"])(
  "in %s, a crash at any step leaves the old member or the new one, and loses neither",
  async (kind) => {
    const mountPoint = kind === "a mount point" ? dataPath : undefined;
    const kept = mountPoint === undefined ? `${dataPath}.before-1234` : join(dataPath, "before-1234");
    const options = { directory: dataPath, name: "left", peerUrls: ["http://10.0.0.1:2380"], bumpRevision: 500 };
    const restarted = new VolumeFileSystem(mountPoint);
    const outcomes = new Set<string>();
    for (let steps = 0, hasCrashed = true; hasCrashed; steps += DEPTH < 1 ? 3 : 1) {
      for (const name of names()) rmSync(join(dir, name), { recursive: true });
      await survivor(5, 4);
      mkdirSync(join(dataPath, "lost+found"));
      hasCrashed = await crashAfter(steps, mountPoint, (killed) => forceNewCluster({ ...options, fileSystem: killed }));
      // The next start, without the flag, crashes too.
      await crashAfter(steps % 5, mountPoint, (killed) => finishNewCluster(dataPath, killed));
      const wasFinished = await finishNewCluster(dataPath, restarted);
      const isOld = (await open(dataPath)).recovered.identity!.clusterId === OLD_CLUSTER;
      outcomes.add(isOld ? "old" : wasFinished ? "finished" : "new");

      expect([steps, (await forceNewCluster({ ...options, fileSystem: restarted })).kind]).toEqual([steps, isOld ? "made" : "alone"]);
      const { state, recovered } = await open(dataPath);
      expect([steps, state.revision, state.keyCount(), recovered.snapshot!.config.voters]).toEqual([steps, 511, 7, [MEMBER]]);
      expect(readdirSync(dataPath).filter((name) => /new-cluster|lost/.test(name))).toEqual(["lost+found"]);
      // A crash just before the last rename leaves the old files inside.
      const old = (await open(hasCrashed && !existsSync(kept) ? join(dataPath, "before-1234") : kept)).recovered;
      expect([steps, old.identity!.clusterId, old.entries.length]).toEqual([steps, OLD_CLUSTER, 5]);
      expect(await finishNewCluster(dataPath, restarted)).toBe(false);
    }
    expect([...outcomes].toSorted()).toEqual(["finished", "new", "old"]);
  },
  240_000,
);

test("in a mount point too, a flag left on the command line does not remove members that were added since", async () => {
  await survivor(1, 2);
  const options = { directory: dataPath, name: "left", peerUrls: ["http://10.0.0.1:2380"], fileSystem: new VolumeFileSystem(dataPath) };
  expect(await forceNewCluster(options)).toMatchObject({ keptDirectory: join(dataPath, "before-1234") });
  const { recovered } = await open(dataPath);
  const grown = applyChange(recovered.snapshot!.config, { add: [{ id: "2", meta: "{}", as: "voter" }] }) as Config;
  await append([{ term: 3, index: 2, kind: "config", data: encodeConfig(grown) }], 2);
  await expect(forceNewCluster(options)).rejects.toThrow(`move ${join(dataPath, "before-1234")} away first`);
});

test("a swap of whole directories, which a release before 0.3 left unfinished, is finished", async () => {
  await survivor(1, 2);
  renameSync(dataPath, `${dataPath}.new-cluster`);
  expect([await finishNewCluster(dataPath, fileSystem), names()]).toEqual([true, ["data"]]);
  expect((await open(dataPath)).recovered.entries.length).toBe(1);
});

test("refuses a directory without a member, without data or in use, and an existing directory from an earlier run", async () => {
  await expect(force()).rejects.toMatchObject({ reason: "nothingToRecover" });
  expect(names()).toEqual([]);
  const empty = new FileLogStorage({ directory: dataPath, fileSystem });
  await empty.open();
  await empty.initialise({ clusterId: OLD_CLUSTER, memberId: MEMBER, diskId: "9" });
  await expect(force()).rejects.toMatchObject({ reason: "locked" });
  await empty.close();
  await expect(force()).rejects.toMatchObject({ reason: "nothingToRecover" });
  renameSync(dataPath, join(dir, "empty"));
  await survivor(1, 2);
  mkdirSync(`${dataPath}.before-1234`);
  await expect(force()).rejects.toMatchObject({ reason: "exists" });
  expect((await open(dataPath)).recovered.identity?.clusterId).toBe(OLD_CLUSTER);
});
