/** A streaming restore produces the same bytes as an in-memory one. */
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { writeEtcdSnapshot } from "../../../core/api/etcd-file/etcd-snapshot.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import type { CommandBody, StoreCommand } from "../../../core/store/command.ts";
import { HASH_BYTES, Seal } from "../../../core/store/snapshot/snapshot-seal.ts";
import { writeSnapshot } from "../../../core/store/snapshot/snapshot-writer.ts";
import type { StateWriter } from "../../../core/store/snapshot/snapshot.ts";
import { COUNTER_STATE_VERSION, NAMESPACE_STATE_VERSION } from "../../../core/store/state-machine-version.ts";
import { MemoryLeaseTable } from "../../../core/store/lease/lease-table.ts";
import { StateMachine } from "../../../core/store/state-machine.ts";
import { putOf } from "../../support/storage/sample-backup.ts";
import { tempDir } from "../../support/host/temp-dir.ts";
import { RandomLog } from "../../support/random/random-log.ts";
import { EtcdFile } from "../../../runtime-node/import/etcd-file.ts";
import { EtcdVersions } from "../../../runtime-node/import/etcd-versions.ts";
import { readEtcdSnapshot, readEtcdState } from "../../../runtime-node/import/etcd-state.ts";
import { InputFile } from "../../../runtime-node/import/input-file.ts";
import { readBackup } from "../../../runtime-node/snapshot/backup-file.ts";
import { resetForNewCluster, snapshotOf } from "../../../runtime-node/snapshot/new-cluster.ts";
import type { SavedState } from "../../../runtime-node/snapshot/saved-state.ts";

const LOGS = 16;
const ENTRIES = 250;
const POSITION = { clusterId: "7", index: 1, term: 1 };

/** A state with a random history; every second one has namespaces with histories of their own. */
function stateOf(seed: number): StateMachine {
  const state = new StateMachine({ quotaBytes: 1e9 });
  const log = new RandomLog(seed, state);
  const names = seed % 2 === 0 ? ["one", "three", "two"] : [];
  if (names.length > 0) state.apply({ kind: "rules", rules: NAMESPACE_STATE_VERSION, time: 0 }, { index: 0, term: 1 });
  if (seed % 4 === 0) state.apply({ kind: "rules", rules: COUNTER_STATE_VERSION, time: 0 }, { index: 0, term: 1 });
  const others = names.map((name, at) => ({ name, log: new RandomLog(1_000 * seed + at, state.namespace(name)) }));
  for (let count = 0; count < ENTRIES; count++) {
    const { command, index, term } = log.next();
    state.apply(command, { index, term });
    if (count % 7 === 0) state.compactStep(count % 5);
    const other = others[count % 9];
    if (other === undefined) continue;
    const { time, session: _session, auth: _auth, author: _author, ...within } = other.log.next().command;
    if (within.kind === "alarm") continue; // alarms are only generated for the default store
    state.apply({ kind: "namespace", name: other.name, command: within as StoreCommand, time }, { index, term });
  }
  return state;
}

function bytesOf(state: StateMachine, write?: StateWriter): Buffer {
  const frozen = state.freeze({ clusterId: "9", index: state.appliedIndex, term: 1 });
  const bytes = Buffer.concat([...frozen.chunks(write)]);
  frozen.release();
  return bytes;
}

/** @param whole loads the same state into memory */
async function expectSame(saved: SavedState, whole: () => Promise<StateMachine>, what: string): Promise<void> {
  for (const raise of [{ bump: 0 }, { bump: 1_000 }, { bump: 1_000, floor: 180_000_000_000_000 }]) {
    const state = await whole();
    expect([saved.header.hash, saved.header.revision, saved.keyCount], what).toEqual([state.hash(), state.revision, state.keyCount()]);
    expect(saved.highestRevision, what).toBe(state.highestRevision());
    resetForNewCluster(state, raise);
    const expected = Buffer.concat([...snapshotOf(state, POSITION, (source) => writeSnapshot(source, true))]);
    const renewed = Buffer.concat([...saved.renewed(POSITION, raise)]);
    expect(renewed.equals(expected), `${what}, raised by ${JSON.stringify(raise)}`).toBe(true);
    await new StateMachine({ quotaBytes: 1e9 }).restore(Readable.from([renewed]));
  }
}

test("streaming restore of a backup", async () => {
  for (let seed = 1; seed <= LOGS; seed++) {
    const snapshot = bytesOf(stateOf(seed));
    const saved = await backupOf(snapshot);
    const whole = async (): Promise<StateMachine> => {
      const state = new StateMachine({ quotaBytes: 1e9 });
      await state.restore(Readable.from([snapshot]));
      return state;
    };
    await expectSame(saved, whole, `seed ${seed}`);
  }
});

test("streaming restore of an etcd snapshot", async () => {
  for (let seed = 1; seed <= LOGS; seed++) {
    const database = bytesOf(stateOf(seed), writeEtcdSnapshot);
    const file = (): InputFile => InputFile.of("it", database);
    const saved = await readEtcdSnapshot(file());
    await expectSame(saved, () => readEtcdState(new EtcdFile(file())), `seed ${seed}`);
    const counted = await readEtcdSnapshot(file(), undefined, false);
    expect([counted.header, counted.keyCount], `seed ${seed}, without an order`).toEqual([saved.header, saved.keyCount]);
  }
});

/** A state whose default store and namespaces have each applied these commands. */
function stateWith(names: readonly string[], commands: readonly CommandBody[]): StateMachine {
  const state = new StateMachine({ quotaBytes: 1e9 });
  const apply = (command: CommandBody): unknown => state.apply({ ...command, time: 0 }, { index: state.appliedIndex + 1, term: 1 });
  apply({ kind: "rules", rules: NAMESPACE_STATE_VERSION });
  for (const command of commands) {
    apply(command);
    for (const name of names) apply({ kind: "namespace", name, command: command as StoreCommand });
  }
  return state;
}

function backupOf(snapshot: Buffer): Promise<SavedState> {
  const seal = new Seal(createHash("sha256"));
  seal.add(snapshot);
  return readBackup(InputFile.of("it", Buffer.concat([snapshot, ...seal.end()])));
}

const SOURCES = {
  "a backup": (state: StateMachine) => backupOf(bytesOf(state)),
  "an etcd snapshot": (state: StateMachine) => readEtcdSnapshot(InputFile.of("it", bytesOf(state, writeEtcdSnapshot))),
};

test.each(Object.entries(SOURCES))("the keys of %s can be read from any key on, also in namespaces", async (_, save) => {
  // The lengths need each size of header.
  const long = [300, 70_000].flatMap((length) => ["/a", "/q/a"].map((start) => start.padEnd(length, "z")));
  const keys = ["\x00", "/", "/q", "/q.", "/q/", "/q/a", "/q0", "\xff", ...long];
  const removal: CommandBody = { kind: "delete", key: "/q/" as Bytes, end: "" as Bytes, prevKv: false };
  const saved = await save(
    stateWith(["one", "two"], [...["old", "new"].flatMap((value) => keys.map((key) => putOf(key, value))), removal]),
  );
  const textsOf = (versions: ReturnType<SavedState["newest"]>): string[] =>
    Array.from(versions, ({ key, value }) => `${key}=${value as string}`);
  for (const first of [...keys, "/p", "\xff\xff"] as Bytes[]) {
    const remaining = keys.filter((key) => key >= first && key !== removal.key).toSorted();
    const stores = [saved.newest(first), ...saved.newestOfNamespaces(first).map((namespace) => namespace.keys)];
    const expected = remaining.map((key) => `${key}=new`);
    expect(stores.map(textsOf), first.slice(0, 8)).toEqual([expected, expected, expected]);
  }
});

test.each(Object.entries(SOURCES))("streaming restore of %s whose namespaces each fill several frames", async (_, save) => {
  const puts = Array.from({ length: 3_000 }, (_unused, at) => putOf(`key${at % 2_500}`, `${at},`.repeat(200)));
  const original = stateWith(["one", "two"], puts);
  const saved = await save(original);
  const restored = new StateMachine({ quotaBytes: 1e9 });
  await restored.restore(Readable.from([Buffer.concat([...saved.renewed(POSITION, { bump: 0 })])]));
  const contentOf = (state: StateMachine) => state.namespaces().map(([name, within]) => [name, within.keyCount(), within.hash()]);
  expect(contentOf(restored)).toEqual(contentOf(original));
});

test("the totals of an etcd's snapshot are the same however many keys are counted at once", () => {
  const state = new StateMachine({ quotaBytes: 1e9 });
  const writes = Array.from({ length: 30 }, (_, at): CommandBody =>
    at % 7 === 6 ? { kind: "delete", key: `${at - 1}` as Bytes, end: "" as Bytes, prevKv: false } : putOf(`${at % 20}`, `${at}`),
  );
  writes.forEach((write, at) => state.apply({ ...write, time: 0 }, { index: at + 1, term: 1 }));
  const database = new EtcdFile(InputFile.of("it", bytesOf(state, writeEtcdSnapshot)));
  const totals = [1e6, 16, 7].map((keys) => new EtcdVersions(database, new MemoryLeaseTable(), null, keys).totals);
  expect(totals[0]!.keyCount).toBe(state.keyCount());
  expect(totals.slice(1)).toEqual([totals[0], totals[0]]);
});

test("streaming restore of an etcd without transactions, at any compacted revision", async () => {
  const writes: readonly CommandBody[] = [
    putOf("a", "1"),
    putOf("b", "1"),
    putOf("a", "2"),
    { kind: "delete", key: "b" as Bytes, end: "" as Bytes, prevKv: false },
    putOf("b", "2"),
    putOf("c", "1"),
  ];
  for (let compacted = 1; compacted <= writes.length + 1; compacted++) {
    const state = new StateMachine({ quotaBytes: 1e9 });
    const commands = compacted === 1 ? writes : [...writes, { kind: "compact", revision: compacted } as const];
    commands.forEach((command, at) => state.apply({ ...command, time: 0 }, { index: at + 1, term: 1 }));
    const file = (): InputFile => InputFile.of("it", bytesOf(state, writeEtcdSnapshot));
    await expectSame(await readEtcdSnapshot(file()), () => readEtcdState(new EtcdFile(file())), `compacted at ${compacted}`);
  }
});

test("streaming restore of an etcd snapshot larger than the read buffer", async () => {
  const state = new StateMachine({ quotaBytes: 1e9 });
  ["c", "a", "b", "a", "d"].forEach((key, at) => {
    state.apply({ ...putOf(key, `${at}`.repeat(100_000)), time: 0 }, { index: at + 1, term: 1 });
  });
  const path = join(tempDir("renewed"), "etcd.db");
  writeFileSync(path, bytesOf(state, writeEtcdSnapshot));
  const file = InputFile.open(path);
  await expectSame(await readEtcdSnapshot(file), () => readEtcdState(new EtcdFile(file)), "the file");
  file.close();
});

test("streaming restore of an etcd whose revision was bumped without a compaction", async () => {
  const snapshot = gunzipSync(readFileSync(new URL("../../../runtime-node/import/fixtures/etcd-snapshot.db.gz", import.meta.url)));
  // Without the compaction's metadata keys, the compacted revisions appear as a gap.
  const text = snapshot.toString("latin1", 0, snapshot.length - HASH_BYTES).replaceAll("finishedCompactRev", "einishedCompactRev");
  const file = (): InputFile => InputFile.of("it", Buffer.from(text.replaceAll("scheduledCompactRev", "rcheduledCompactRev"), "latin1"));
  expect(new EtcdFile(file()).compactedRevision).toBe(-1);
  await expectSame(await readEtcdSnapshot(file()), () => readEtcdState(new EtcdFile(file())), "the file");
});
