import fc from "fast-check";
import { afterEach, expect, test } from "vitest";
import { PORTABLE_COPIER, useCopier } from "../../core/bytes/bytes.ts";
import type { Command } from "../../core/store/command.ts";
import { readSnapshotInto } from "../../core/store/snapshot/snapshot-reader.ts";
import { StateMachine } from "../../core/store/state-machine.ts";
import { likelyCommand } from "../../test/support/random/likely-command.ts";
import { sqliteStorage } from "../../test/support/workers/sqlite-storage.ts";
import { BUFFER_COPIER } from "../../runtime-node/process/buffer-copier.ts";
import { LIVE, REVISIONS, VERSIONS, wholeSection } from "./entries.ts";
import { COUNTER_STATE_VERSION } from "../../core/store/state-machine-version.ts";
import { RestoredSubjects } from "./restored-subjects.ts";
import { RestoredVersions, adoptRestored, dropRestored } from "./restored-versions.ts";
import { SqlStateStorage } from "./sql-state-storage.ts";

async function* streamOf(chunks: Iterable<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
  for (const chunk of chunks) yield chunk.slice();
}

/** The snapshot of a random store. */
function snapshotOf(seed: number): readonly Uint8Array[] {
  const state = new StateMachine({ quotaBytes: 1e9 });
  fc.sample(likelyCommand, { numRuns: 300, seed }).forEach((body, at) => {
    state.apply({ ...body, time: 1_000 + at } as Command, { index: at + 1, term: 2 });
    state.flush();
  });
  const frozen = state.freeze({ clusterId: "7", index: 300, term: 2 });
  const chunks = [...frozen.chunks()].map((chunk) => chunk.slice());
  frozen.release();
  return chunks;
}

const entriesOf = ({ tables }: SqlStateStorage) => [LIVE, REVISIONS, VERSIONS].map((section) => [...tables.scan(wholeSection(section))]);

afterEach(() => useCopier(PORTABLE_COPIER));

// Some runtimes return Buffers, whose slices share memory instead of copying it.
test.each([1, 2, 3, 4, 5, 6])("rows and totals match an in-memory restore, sample %i", async (seed) => {
  useCopier(seed % 2 === 0 ? BUFFER_COPIER : PORTABLE_COPIER);
  const chunks = snapshotOf(seed);
  for (const hasHistory of [true, false]) {
    const [wanted, db] = [sqliteStorage(), sqliteStorage()];
    const [inMemory, former] = [new SqlStateStorage(wanted), new SqlStateStorage(db)];
    const state = new StateMachine({ quotaBytes: 1e9, storage: inMemory });
    await state.restore(streamOf(chunks), (work) => wanted.transactionSync(work));
    if (!hasHistory) state.raiseRevision(state.revision, (work) => wanted.transactionSync(work));
    former.versions.put("old" as never, "1" as never, "0");
    former.versions.commit(null, 1);
    former.tables.commit();
    const { versions } = await readSnapshotInto(streamOf(chunks), (options) => new RestoredVersions(db.sql, options, hasHistory));
    db.transactionSync(() => adoptRestored(db));
    const tables = new SqlStateStorage(db);
    tables.versions.setTotals(versions);
    expect(entriesOf(tables)).toEqual(entriesOf(inMemory));
    expect(tables.versions.totals()).toEqual(inMemory.versions.totals());
    tables.versions.check();
  }
});

test("subjects are staged, and replace those of the store", async () => {
  const stateWith = (prefix: string, count: number, storage?: SqlStateStorage): StateMachine => {
    const state = new StateMachine({ quotaBytes: 1e9, ...(storage && { storage }) });
    const rule = { n: 1, reserve: 1, rate: { limit: 1, perMs: 1_000, burst: 1 }, mayOverride: false };
    const takes = Array.from({ length: count }, (_, n) => ({ kind: "take", key: `/quorate/limits/${prefix}/${n}`, ...rule }));
    const applyAll = (): void => {
      for (const body of [{ kind: "rules", rules: COUNTER_STATE_VERSION }, ...takes])
        state.apply({ ...body, time: 1 } as Command, { index: state.appliedIndex + 1, term: 1 });
    };
    state.within((work) => work(), applyAll);
    return state;
  };
  const [saved, db] = [stateWith("saved", 520), sqliteStorage()];
  stateWith("former", 3, new SqlStateStorage(db));
  const chunks = [...saved.freeze({ clusterId: "7", index: 521, term: 1 }).chunks()];
  const read = await readSnapshotInto(
    chunks,
    (options) => new RestoredVersions(db.sql, options, true),
    false,
    new RestoredSubjects(db.sql),
  );
  adoptRestored(db);
  const storage = new SqlStateStorage(db);
  storage.load();
  storage.subjects.adopt(read.subjects);
  storage.subjects.check();
  expect([...storage.subjects.rows()]).toEqual(saved.state.subjects.rows());
});

test("the staging tables of an interrupted restore are dropped", async () => {
  const db = sqliteStorage();
  void new SqlStateStorage(db);
  const before = db.sql.exec("SELECT name FROM sqlite_master ORDER BY name").toArray();
  const cut = [Buffer.concat(snapshotOf(1)).subarray(0, -20)];
  await expect(readSnapshotInto(streamOf(cut), (options) => new RestoredVersions(db.sql, options, true))).rejects.toThrow();
  expect(db.sql.exec("SELECT name FROM sqlite_master ORDER BY name").toArray()).not.toEqual(before);
  dropRestored(db.sql);
  expect(db.sql.exec("SELECT name FROM sqlite_master ORDER BY name").toArray()).toEqual(before);
});
