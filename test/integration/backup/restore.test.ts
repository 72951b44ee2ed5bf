import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { beforeEach, describe, expect, test } from "vitest";
import { FileLogStorage } from "../../../adapters/file-storage/file-log-storage.ts";
import { NodeFileSystem } from "../../../adapters/file-storage/node-file-system.ts";
import { writeEtcdSnapshot } from "../../../core/api/etcd-file/etcd-snapshot.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import type { Recovered } from "../../../core/replica/log-storage-port.ts";
import { StateMachine } from "../../../core/store/state-machine.ts";
import { rangeOf } from "../../support/contracts/version-store-port.ts";
import { VolumeFileSystem, crashAfter } from "../../support/storage/each-crash.ts";
import { SAMPLE_CLUSTER_ID, sampleState, writeBackup } from "../../support/storage/sample-backup.ts";
import { removeTempDir, tempDir } from "../../support/host/temp-dir.ts";
import { clusterIdOf, memberIdOf } from "../../../runtime-node/cluster/ids.ts";
import { parseInitialCluster } from "../../../runtime-node/cluster/initial-cluster.ts";
import { refuseInterrupted, removeRestoreFolder } from "../../../runtime-node/snapshot/directory-swap.ts";
import { type RestoreOptions, restoreSnapshot } from "../../../runtime-node/snapshot/restore.ts";

const fileSystem = new NodeFileSystem();
const THREE = "a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380";
let dir = "";
let file = "";

beforeEach(() => {
  dir = tempDir("restore");
  file = join(dir, "backup.snap");
  return () => removeTempDir(dir);
});

/** Options to restore member `name` of three, with optional changes. */
function restore(name: string, options: Partial<RestoreOptions> & { cluster?: string } = {}): ReturnType<typeof restoreSnapshot> {
  const initialCluster = parseInitialCluster(options.cluster ?? THREE)!;
  const peerUrls = initialCluster.find((member) => member.name === name)?.peerUrls ?? ["http://elsewhere:1"];
  const { cluster: _, ...rest } = options;
  const usual = { file, directory: join(dir, name), name, initialCluster, peerUrls, token: "t", bumpRevision: 1000, fileSystem };
  return restoreSnapshot({ ...usual, ...rest });
}

async function open(directory: string): Promise<{ recovered: Recovered; state: StateMachine; snapshot: Buffer }> {
  const storage = new FileLogStorage({ directory, fileSystem });
  const recovered = await storage.open();
  const state = new StateMachine({ quotaBytes: 1e9 });
  const chunks: Uint8Array[] = [];
  for await (const chunk of storage.readSnapshot(recovered.snapshot!.id)) chunks.push(chunk);
  await state.restore(
    (async function* () {
      yield* chunks;
    })(),
  );
  await storage.close();
  return { recovered, state, snapshot: Buffer.concat(chunks) };
}

test("the new cluster has keys and leases, a higher revision, no older history and no alarm", async () => {
  writeBackup(file);
  const restored = await restore("a");
  expect(restored).toMatchObject({ revisionBefore: 6, revisionAfter: 1006, clusterIdBefore: SAMPLE_CLUSTER_ID });
  const { state } = await open(restored.directory);
  expect([state.revision, state.compactedRevision, state.alarms()]).toEqual([1006, 1006, []]);
  state.check();
  const old = sampleState();
  const all = rangeOf("\0", "\0");
  expect(state.range(all).kvs).toEqual(old.range(all).kvs);
  expect(state.lease("7")).toEqual({ id: "7", ttlSeconds: 600, keys: ["c"] });
  for (const revision of [1, 6, 7, 1005]) {
    expect(() => state.range(rangeOf("a", "", { revision }))).toThrowError(expect.objectContaining({ reason: "compacted" }));
  }
  const watcher = state.watch({ key: "a" as Bytes, end: "" as Bytes, startRevision: 3, noPut: false, noDelete: false, prevKv: false, onReady: () => {} }); // prettier-ignore
  state.flush();
  expect(watcher.take(1 << 20)).toMatchObject({ kind: "compacted" });
});

test("members restored from one file with the same flags form one cluster, with equal IDs, configuration and bytes", async () => {
  writeBackup(file);
  const restored = [await restore("a"), await restore("b", { cluster: THREE.split(",").toReversed().join(",") }), await restore("c")];
  expect(new Set(restored.map(({ clusterId }) => clusterId)).size).toBe(1);
  expect(new Set(restored.map(({ memberId }) => memberId)).size).toBe(3);
  const opened = await Promise.all(restored.map(({ directory }) => open(directory)));
  const ids = restored.map(({ memberId }) => memberId);
  for (const [at, { recovered, snapshot }] of opened.entries()) {
    expect(recovered.identity).toMatchObject({ clusterId: restored[0]!.clusterId, memberId: ids[at] });
    expect(recovered.hard).toEqual({ term: 1, vote: null, commit: 1 });
    expect([recovered.entries, recovered.repairs, recovered.boot]).toEqual([[], [], 2]);
    expect(recovered.snapshot).toEqual(opened[0]!.recovered.snapshot);
    expect(snapshot.equals(opened[0]!.snapshot)).toBe(true);
  }
  const { config, index, term, configIndex } = opened[0]!.recovered.snapshot!;
  expect([index, term, configIndex]).toEqual([1, 1, 1]);
  expect(config.voters.toSorted()).toEqual(ids.toSorted());
  expect(JSON.parse(config.meta[ids[1]!]!)).toEqual({ name: "b", peerUrls: ["http://10.0.0.2:2380"], clientUrls: [] });
  expect(new Set(opened.map(({ recovered }) => recovered.identity!.diskId)).size).toBe(3);
});

test("another file, token, bump or list of members results in another cluster", async () => {
  writeBackup(file);
  const other = join(dir, "other.snap");
  const later = sampleState();
  later.apply({ kind: "leaseRevoke", id: "7", term: 0, time: 2000 }, { index: 8, term: 2 });
  writeBackup(other, later);
  let count = 0;
  const into = () => ({ directory: join(dir, `other-${count++}`) });
  const all = [
    await restore("a", into()),
    await restore("a", { ...into(), file: other }),
    await restore("a", { ...into(), token: "u" }),
    await restore("a", { ...into(), bumpRevision: 1001 }),
    await restore("a", { ...into(), cluster: "a=http://10.0.0.1:2380" }),
    await restore("a", { ...into(), cluster: THREE.replace("c=", "d=") }),
  ];
  const plain = memberIdOf(["http://10.0.0.1:2380"], "t");
  expect(new Set([...all.map(({ clusterId }) => clusterId), clusterIdOf([plain])]).size).toBe(7);
  expect(new Set([...all.map(({ memberId }) => memberId), plain]).size).toBe(7);
  expect((await restore("a", into())).clusterId).toBe(all[0]!.clusterId);
});

test("a bump of 0 keeps revision and history", async () => {
  writeBackup(file);
  const { directory } = await restore("a", { bumpRevision: 0 });
  const { state } = await open(directory);
  expect([state.revision, state.compactedRevision]).toEqual([6, sampleState().compactedRevision]);
  const then = state.range(rangeOf("a", "", { revision: 2 }));
  expect(then).toEqual(sampleState().range(rangeOf("a", "", { revision: 2 })));
});

describe("refuses without leaving files behind:", () => {
  const names = () => readdirSync(dir).toSorted();

  test("a directory that is not empty", async () => {
    writeBackup(file);
    mkdirSync(join(dir, "a"));
    writeFileSync(join(dir, "a", "mine"), "mine");
    await expect(restore("a")).rejects.toMatchObject({ reason: "exists" });
    expect([names(), readdirSync(join(dir, "a"))]).toEqual([["a", "backup.snap"], ["mine"]]);
  });

  test("a damaged file", async () => {
    const bytes = writeBackup(file);
    bytes[100]! ^= 1;
    writeFileSync(file, bytes);
    await expect(restore("a")).rejects.toMatchObject({ reason: "damaged", details: { file } });
    expect(names()).toEqual(["backup.snap"]);
  });

  test("a name or addresses that are not in the initial cluster", async () => {
    writeBackup(file);
    await expect(restore("x")).rejects.toMatchObject({ reason: "notMember" });
    await expect(restore("a", { peerUrls: ["http://10.0.0.9:2380"] })).rejects.toMatchObject({ reason: "notMember" });
    expect(names()).toEqual(["backup.snap"]);
  });

  test("a revision that exceeds exact numbers", async () => {
    writeBackup(file);
    await expect(restore("a", { bumpRevision: Number.MAX_SAFE_INTEGER })).rejects.toMatchObject({ reason: "badField" });
    expect(names()).toEqual(["backup.snap"]);
  });

  test("a disk that fails during the restore", async () => {
    writeBackup(file);
    class FailingFileSystem extends NodeFileSystem {
      override rename(from: string, to: string): Promise<void> {
        return to === join(dir, "a", "identity") ? Promise.reject(new Error("no more")) : super.rename(from, to);
      }
    }
    await expect(restore("a", { fileSystem: new FailingFileSystem() })).rejects.toThrowError("no more");
    expect(names()).toEqual(["backup.snap"]);
  });
});

test("in etcd's format, a backup of Quorate gets a revision from the clock, while the data of an etcd keeps its own", async () => {
  const options = { bumpRevision: undefined, skipHashCheck: true };
  writeFileSync(file, Buffer.concat([...sampleState().freeze({ clusterId: "7", index: 1, term: 1 }).chunks(writeEtcdSnapshot)]));
  expect((await restore("a", options)).revisionAfter).toBeGreaterThan(1e14);
  writeFileSync(file, gunzipSync(readFileSync(new URL("../../../runtime-node/import/fixtures/etcd-snapshot.db.gz", import.meta.url))));
  expect(await restore("b", options)).toMatchObject({ revisionBefore: 129, revisionAfter: 129 });
});

test("accepts an etcd snapshot with a missing or wrong checksum only with --skip-hash-check", async () => {
  const whole = gunzipSync(readFileSync(new URL("../../../runtime-node/import/fixtures/etcd-snapshot.db.gz", import.meta.url)));
  const wrong = Buffer.from(whole).fill(0, whole.length - 1);
  for (const [name, content, fault] of [
    ["a", whole.subarray(0, -32), "has no checksum at its end"],
    ["b", wrong, "does not match its content"],
  ] as const) {
    writeFileSync(file, content);
    await expect(restore(name)).rejects.toThrow(fault);
    expect([existsSync(join(dir, name)), existsSync(join(dir, `${name}.part`))]).toEqual([false, false]);
    await expect(restore(name, { skipHashCheck: true })).resolves.toMatchObject({ revisionBefore: 129 });
  }
});

test("no empty member starts where a restore was interrupted", async () => {
  writeBackup(file);
  const directory = join(dir, "a");
  const start = (): void => refuseInterrupted(directory);
  class KilledFileSystem extends NodeFileSystem {
    override open(): ReturnType<NodeFileSystem["open"]> {
      expect(start).toThrow(`${directory}/restore.part is there`);
      throw new Error("killed");
    }
  }
  await expect(restore("a", { fileSystem: new KilledFileSystem() })).rejects.toThrow("killed");
  expect(start).not.toThrow();
});

test("in a mount point, a crash at any step leaves no incomplete member, and the restore can be repeated", async () => {
  writeBackup(file);
  const directory = join(dir, "a");
  const outcomes = new Set<string>();
  for (let steps = 0, hasCrashed = true; hasCrashed; steps++) {
    rmSync(directory, { recursive: true, force: true });
    mkdirSync(join(directory, "lost+found"), { recursive: true });
    hasCrashed = await crashAfter(steps, directory, (killed) => restore("a", { fileSystem: killed }));
    const isComplete = existsSync(join(directory, "identity"));
    outcomes.add(isComplete ? "complete" : "refused");
    if (isComplete) await expect(restore("a")).rejects.toMatchObject({ reason: "exists" });
    else {
      expect(() => refuseInterrupted(directory)).toThrow("Run it again");
      // A failed repetition must not let an empty member start either.
      await expect(restore("a", { file: `${file}.not` })).rejects.toMatchObject({ reason: "notFound" });
      expect(() => refuseInterrupted(directory)).toThrow("Run it again");
      await restore("a", { fileSystem: new VolumeFileSystem(directory) });
    }
    refuseInterrupted(directory);
    await removeRestoreFolder(directory);
    const { state, recovered } = await open(directory);
    expect([steps, state.revision, state.keyCount(), recovered.repairs, recovered.hard.amnesiac]).toEqual([steps, 1006, 2, [], undefined]);
    expect(readdirSync(directory).filter((name) => /part|lost/.test(name))).toEqual(["lost+found"]);
  }
  expect([...outcomes]).toEqual(["refused", "complete"]);
}, 240_000);

test("the backup may be on the volume itself, but the log of another member may not", async () => {
  mkdirSync(join(dir, "a", "log"), { recursive: true });
  const inside = join(dir, "a", "backup.snap");
  const bytes = writeBackup(inside);
  await expect(restore("a", { file: inside })).rejects.toMatchObject({ reason: "exists" });
  rmSync(join(dir, "a", "log"), { recursive: true });
  await restore("a", { file: inside });
  expect([(await open(join(dir, "a"))).state.keyCount(), readFileSync(inside).equals(bytes)]).toEqual([2, true]);
});

test("accepts the directory in which a first start of 0.10 has failed before its first data", async () => {
  writeBackup(file);
  mkdirSync(join(dir, "a"));
  writeFileSync(join(dir, "a", "ignored-settings"), "");
  expect((await open((await restore("a")).directory)).state.keyCount()).toBe(2);
});

test("a second restore into the same directory is refused while the first runs", async () => {
  writeBackup(file);
  const results = await Promise.allSettled([restore("a"), restore("a")]);
  expect(results.map(({ status }) => status).toSorted()).toEqual(["fulfilled", "rejected"]);
  expect((await open(join(dir, "a"))).state.keyCount()).toBe(2);
});

test("replaces the files of a killed run", async () => {
  writeBackup(file);
  mkdirSync(join(dir, "a"));
  const left = await restore("b");
  await fileSystem.rename(left.directory, join(dir, "a", "restore.part"));
  const { directory } = await restore("a");
  expect((await open(directory)).recovered.identity?.memberId).not.toBe(left.memberId);
  expect(existsSync(join(dir, "a", "restore.part"))).toBe(false);
});
