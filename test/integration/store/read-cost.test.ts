/**
 * Measures the work of reads by the number of entries examined in index and log. This needs no clock, so the result is the same on every
 * machine.
 */
import { beforeAll, describe, expect, test, vi } from "vitest";
import { rangeOf } from "../../support/contracts/version-store-port.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { withoutVerify } from "../../../core/invariant.ts";
import { MemoryLeaseTable } from "../../../core/store/lease/lease-table.ts";
import { MemorySubjectTable } from "../../../core/store/counters/subject-table.ts";
import { LeasedKeys } from "../../../core/store/lease/leased-keys.ts";
import { isLong, listsOf } from "../../../core/store/long-result.ts";
import { StateMachine } from "../../../core/store/state-machine.ts";
import { LazyVersions } from "../../../core/store/mvcc/lazy-versions.ts";
import { MemoryVersionStore } from "../../../core/store/mvcc/memory-version-store.ts";
import { executeDelete } from "../../../core/store/mvcc/transaction.ts";
import { VersionBlocks } from "../../../core/store/mvcc/version-blocks.ts";

const KEYS = 100_000;
const PAGE = 100;
const ALL = { key: "\0" as Bytes, end: "\0" as Bytes };
const name = (at: number) => `key/${String(at).padStart(8, "0")}` as Bytes;

function filled(count: number): MemoryVersionStore {
  const store = new MemoryVersionStore();
  for (let at = 0; at < count; at++) {
    store.put(name((at * 7919) % count), "v" as Bytes, "0");
    if (at % 10 === 9) store.commit(null, at);
  }
  store.commit(null, count);
  return store;
}

describe(`paging through ${KEYS} keys`, () => {
  let store: MemoryVersionStore;
  beforeAll(() => {
    store = filled(KEYS);
  });

  /** @returns the number of entries examined */
  function page(revision: number, between: (at: number) => void = () => {}): number {
    const before = store.visited;
    let seen = 0;
    for (let key = "\0" as Bytes; ;) {
      const { kvs, more, count } = store.range(rangeOf(key, "\0", { revision, limit: PAGE }));
      expect(count).toBe(KEYS - seen);
      seen += kvs.length;
      if (!more) break;
      key = `${kvs.at(-1)!.key}\0` as Bytes;
      between(seen);
    }
    expect(seen).toBe(KEYS);
    return store.visited - before;
  }

  test("at the latest revision, examines each key about once, including the counts", () => {
    expect(page(0)).toBeLessThan(KEYS * 1.1);
  });

  test("at an earlier revision, examines a few entries per key while others write and delete", () => {
    const pinned = store.revision;
    const visits = page(pinned, (at) => {
      for (let n = 0; n < 20; n++) store.put(name((at * 31 + n) % KEYS), "w" as Bytes, "0");
      store.commit(null, at);
      store.delete(name((at + 1) % KEYS));
      store.put(`new/${at}` as Bytes, "n" as Bytes, "0");
      store.commit(null, at);
    });
    expect(visits).toBeLessThan(KEYS * 3);
  });

  test("counting any range examines one or two leaves", () => {
    const before = store.visited;
    for (let at = 0; at < 1000; at++) store.count({ key: name(at * 7), end: name(KEYS - at * 3) });
    expect(store.visited - before).toBeLessThan(1000 * 130);
  });

  test("a limit of 1 examines no further keys", () => {
    const before = store.visited;
    for (let at = 0; at < 1000; at++) store.range(rangeOf(name(at * 50), "\0", { limit: 1 }));
    expect(store.visited - before).toBeLessThan(1000 * 70);
  });

  test("the last key in descending order is found from the end", () => {
    const before = store.visited;
    expect(store.range(rangeOf("key/", "key0", { limit: 1, sortOrder: "descend" })).kvs[0]?.key).toBe(name(KEYS - 1));
    expect(store.visited - before).toBeLessThan(200);
  });
});

test("taking the first element of a queue does not examine the ones taken before", () => {
  const store = filled(20_000);
  const before = store.visited;
  for (let at = 0; at < 20_000; at++) {
    const [head] = store.range(rangeOf("key/", "key0", { limit: 1 })).kvs;
    expect(head?.key).toBe(name(at));
    store.delete(head!.key);
    store.commit(null, at);
  }
  expect(store.visited - before).toBeLessThan(20_000 * 140);
});

test("a count at an earlier revision corrects the current one by the writes since", () => {
  const store = filled(20_000);
  const old = store.revision;
  for (let at = 0; at < 30; at++) {
    store.delete(name(at));
    store.commit(null, 0);
  }
  const before = store.visited;
  expect([store.count(ALL, old), store.count({ key: name(10), end: name(40) }, old)]).toEqual([20_000, 30]);
  expect(store.visited - before).toBeLessThan(300);
});

test("the cost of compaction depends on the writes since the last one, not on the number of keys", () => {
  const store = filled(20_000);
  store.compact(store.revision);
  store.compactStep(Infinity);
  for (let at = 0; at < 10; at++) {
    store.put(name(5), String(at) as Bytes, "0");
    store.commit(null, 0);
  }
  store.compact(store.revision);
  expect([store.compactStep(9), store.compactStep(2), store.sizeBytes() - store.sizeInUseBytes()]).toEqual([false, true, 0]);
  expect([...store.scan(ALL)].length).toBe(20_000);
});

test("many keys are deleted without reading any of them, unless they are watched", () => {
  const reads = vi.spyOn(VersionBlocks.prototype, "read");
  const heads = vi.spyOn(VersionBlocks.prototype, "head");
  const machine = new StateMachine({ quotaBytes: 1e9 });
  let index = 0;
  const readsFor = (body: object): number => {
    reads.mockClear();
    heads.mockClear();
    const command = { time: 1, ...body } as Parameters<StateMachine["apply"]>[0];
    expect(withoutVerify(() => machine.apply(command, { index: ++index, term: 1 })).ok).toBe(true);
    machine.flush();
    return reads.mock.calls.length + heads.mock.calls.length;
  };
  const fill = (): void => {
    const put = { op: "put", value: "v", lease: "0", prevKv: false, ignoreValue: false, ignoreLease: false };
    readsFor({
      kind: "txn",
      compare: [],
      success: Array.from({ length: 1_000 }, (_, at) => ({ ...put, key: `/${name(at)}` })),
      failure: [],
    });
  };
  fill();
  expect(readsFor({ kind: "delete", ...ALL, prevKv: false })).toBe(0);
  fill();
  const remove = { kind: "v2", method: "delete", path: "/key", dir: true, recursive: true, value: "", ttlSeconds: null, refresh: false };
  expect(readsFor({ ...remove, prevValue: null, prevIndex: null, prevExist: null })).toBeLessThan(10);
  fill();
  machine.watch({ ...ALL, startRevision: 0, prevKv: false, noPut: false, noDelete: false, onReady: () => {} });
  expect(readsFor({ kind: "delete", ...ALL, prevKv: false })).toBe(1_000);
  vi.restoreAllMocks();
});

test("many or large deleted keys are read on demand, even after they are freed", () => {
  const reads = vi.spyOn(VersionBlocks.prototype, "read");
  const later = vi.spyOn(LazyVersions.prototype, Symbol.iterator);
  for (const [keys, value] of [
    [1_500, "v"],
    [3, "v".repeat(1_000_000)],
  ] as const) {
    const store = new MemoryVersionStore(new VersionBlocks(4096, 65_536));
    for (let at = 0; at < keys; at++) store.put(name(at), value as Bytes, "0");
    store.commit(null, 1);
    const expected = [...store.scan(ALL)];
    reads.mockClear();
    later.mockClear();
    const leases = new MemoryLeaseTable();
    const result = executeDelete(
      { ...ALL, prevKv: true },
      { store, leases, subjects: new MemorySubjectTable(), keys: new LeasedKeys(store, leases) },
    );
    store.commit(null, 1);
    store.compact(store.revision);
    while (!store.compactStep(1_000));
    expect([reads.mock.calls.length, later.mock.calls.length, isLong(listsOf(result))]).toEqual([0, 0, true]);
    expect([result.deleted, store.sizeBytes()]).toEqual([keys, 0]);
    expect(result.prev).toEqual(expected);
  }
  vi.restoreAllMocks();
});

test("deleting a range skips keys that are already deleted", () => {
  const store = filled(20_000);
  store.deleteRange({ key: name(1), end: name(19_999) });
  store.commit(null, 1);
  const scanned = vi.spyOn(VersionBlocks.prototype, "isLive");
  expect([...store.keep(ALL)].map(({ key }) => key)).toEqual([name(0), name(19_999)]);
  expect(store.deleteRange(ALL).count).toBe(2);
  expect(scanned.mock.calls.length).toBeLessThan(500);
  vi.restoreAllMocks();
});

test("the memory of many keys that were deleted at once is freed in slices", () => {
  const removals = vi.spyOn(VersionBlocks.prototype, "remove");
  const store = filled(5_000);
  store.deleteRange(ALL);
  store.commit(null, 1);
  store.compact(store.revision);
  let steps = 0;
  for (let isDone = false; !isDone; steps++) {
    removals.mockClear();
    isDone = store.compactStep(100);
    expect(removals.mock.calls.length).toBeLessThanOrEqual(200);
  }
  expect(steps).toBeGreaterThan(50);
  expect(store.sizeBytes()).toBe(0);
  store.check();
  vi.restoreAllMocks();
});
