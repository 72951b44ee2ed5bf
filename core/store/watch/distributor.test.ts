import { describe, expect, test } from "vitest";
import { type Bytes, EMPTY, ZERO, ascii } from "../../bytes/bytes.ts";
import { withoutVerify } from "../../invariant.ts";
import { putOp, txnOf } from "../../recipes/requests.ts";
import type { KeyRange } from "../command.ts";
import { MemoryVersionStore } from "../mvcc/memory-version-store.ts";
import { StateMachine } from "../state-machine.ts";
import { WATCH_LIMITS } from "./watch-group.ts";
import { WatchHub } from "./watch-hub.ts";

const COUNT = 2_000;
const SLICE = 200;
const name = (n: number): Bytes => ascii(String(n).padStart(5, "0"));

describe.each<[string, (n: number) => KeyRange, (store: MemoryVersionStore) => unknown]>([
  ["a put, for watches of its key", () => ({ key: name(COUNT), end: EMPTY }), (store) => store.put(name(COUNT), EMPTY, "0")],
  ["a put, for different ranges", (n) => ({ key: name(n), end: ZERO }), (store) => store.put(name(COUNT), EMPTY, "0")],
  ["the deletion of a range", (n) => ({ key: name(n), end: EMPTY }), (store) => store.deleteRange({ key: ZERO, end: ZERO })],
  [
    "deletions in another order",
    (n) => ({ key: name(n), end: EMPTY }),
    (store) => [store.deleteRange({ key: name(900), end: ZERO }), store.deleteRange({ key: ZERO, end: name(900) })],
  ],
])("%s", (_, rangeOf, write) => {
  test("reaches each of thousands of watchers once, a few at a time, whatever is compacted meanwhile", () => {
    const store = new MemoryVersionStore(undefined, 100);
    for (let n = 0; n <= COUNT; n++) store.put(name(n), EMPTY, "0");
    store.commit(null, 0);
    const hub = new WatchHub(store, { ...WATCH_LIMITS, historyScanMax: SLICE });
    const got: number[] = [];
    const watchers = Array.from({ length: COUNT }, (__, n) => {
      const onReady = (): void => {
        for (let taken = watcher.take(Infinity); taken?.kind === "events"; taken = watcher.take(Infinity))
          got.push(...taken.events.map(({ prev }) => (prev === null ? -1 : n)));
      };
      const watcher = hub.open({ ...rangeOf(n), startRevision: 0, noPut: false, noDelete: false, prevKv: true, onReady });
      return watcher;
    });
    write(store);
    hub.committed(store.commit(null, 0)!);
    expect(hub.stats().eventsQueued).toBeLessThan(SLICE);
    expect(watchers.at(-1)!.isSynced() && hub.queuedRevision === store.revision).toBe(false);
    store.compact(store.revision);
    hub.compacted(store.revision);
    for (let isDone = false; !isDone;) {
      const [notified, queued] = [got.length, hub.stats().eventsQueued];
      store.compactStep(Infinity);
      isDone = withoutVerify(() => hub.flushSlice());
      expect(Math.max(got.length - notified, hub.stats().eventsQueued - queued)).toBeLessThan(SLICE);
    }
    expect(got.toSorted((a, b) => a - b)).toEqual([...watchers.keys()]);
    store.compactStep(Infinity);
    expect(store.sizeBytes()).toBe(store.sizeInUseBytes());
  });
});

test("while watchers lag, only writes that match thousands of ranges are refused", () => {
  const store = new MemoryVersionStore();
  const hub = new WatchHub(store, { ...WATCH_LIMITS, historyScanMax: SLICE });
  const quiet = { startRevision: 0, noPut: false, noDelete: false, prevKv: false, onReady: () => {} };
  for (let n = 1; n < COUNT; n++) hub.open({ key: name(n), end: ZERO, ...quiet });
  const admits = (n: number): boolean => hub.admit(() => [{ key: name(n) }]);
  let admitted = 0;
  while (admitted < 100 && admits(COUNT)) admitted++;
  for (let n = 0; n < admitted; n++) {
    store.put(name(COUNT), EMPTY, "0");
    hub.committed(store.commit(null, 0)!);
  }
  expect([admitted, hub.stats().eventsQueued < COUNT, admits(COUNT), admits(1)]).toEqual([11, true, false, true]);
  withoutVerify(() => hub.flush());
  expect(admits(COUNT)).toBe(true);
});

test("a namespace stops counting admitted writes that were never applied", () => {
  const machine = new StateMachine({ quotaBytes: 1e6, watchLimits: { ...WATCH_LIMITS, historyScanMax: SLICE } });
  const quiet = { startRevision: 0, noPut: false, noDelete: false, prevKv: false, onReady: () => {} };
  for (let n = 1; n < COUNT; n++) machine.namespace("a").watch({ key: name(n), end: ZERO, ...quiet });
  const command = { kind: "txn", ...txnOf([], [putOp(name(COUNT), EMPTY)]) } as const;
  const admit = (): void => machine.namespace("a").cost.admitForWatchers(command);
  for (let n = 0; n < 11; n++) admit();
  expect(admit).toThrow("too many requests");
  machine.flush();
  expect(admit).not.toThrow();
});
