import { afterEach, expect, test, vi } from "vitest";
import { type Bytes, HASHED_MAX } from "../../bytes/bytes.ts";
import { MemoryVersionStore } from "./memory-version-store.ts";
import { VersionBlocks } from "./version-blocks.ts";

afterEach(() => void vi.restoreAllMocks());

const KEYS = Array.from({ length: 20 }, (_, at) => `key/${at}` as Bytes);
const isDeletion = (revision: number): boolean => revision % 37 === 0;

/** Writes the number of the revision to all keys, or deletes them. */
function write(store: MemoryVersionStore, revisions: number, between: () => void = () => {}): void {
  for (let left = revisions; left > 0; left--) {
    const revision = store.openRevision;
    for (const key of KEYS) store.put(key, "replaced" as Bytes, "0");
    between();
    for (const key of KEYS) {
      if (isDeletion(revision)) store.delete(key);
      else store.put(key, String(revision) as Bytes, "0");
    }
    store.commit(null, 0);
  }
}

test("a version is found in a few steps, however many keys have long histories", () => {
  const store = new MemoryVersionStore();
  write(store, 1_000);
  for (const key of KEYS) store.get(key, 2);
  const steps = vi.spyOn(VersionBlocks.prototype, "previous");
  for (const revision of [2, 500, 900]) for (const key of KEYS) expect(store.get(key, revision)?.value).toBe(String(revision));
  expect(steps.mock.calls.length / (3 * KEYS.length)).toBeLessThan(50);
});

// Such keys all collide in a map, so one entry for each of them would make every lookup slow.
test("a key that is too long to be hashed is not put into a map while its history is short", () => {
  const store = new MemoryVersionStore();
  const key = "k".repeat(HASHED_MAX + 1) as Bytes;
  for (let revision = 2; revision < 100; revision++) {
    store.put(key, String(revision) as Bytes, "0");
    store.commit(null, 0);
  }
  const insertions = vi.spyOn(Map.prototype, "set");
  const oldest = store.get(key, 2);
  const insertedKeys = insertions.mock.calls.map(([inserted]) => inserted as unknown);
  insertions.mockRestore();
  expect(oldest?.value).toBe("2");
  expect(insertedKeys).not.toContain(key);
});

test("each version is found while others are written, replaced, freed and moved", () => {
  const store = new MemoryVersionStore(new VersionBlocks(4_096, 16_384));
  const wrong: unknown[] = [];
  const readAll = (): void => {
    for (let revision = Math.max(2, store.compactedRevision); revision <= store.revision; revision++) {
      const value = store.get(KEYS[revision % KEYS.length]!, revision)?.value;
      if (value !== (isDeletion(revision) ? undefined : String(revision))) wrong.push({ revision, value, at: store.revision });
    }
  };
  write(store, 150);
  for (let round = 0; round < 25; round++) {
    write(store, 13, readAll);
    store.compact(store.revision - 120);
    while (!store.compactStep(90)) readAll();
    store.check();
  }
  expect(wrong).toEqual([]);
});
