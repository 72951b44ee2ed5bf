import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { MemoryPoller } from "./memory-poller.ts";

const MIB = 2 ** 20;

let used: { live: number; garbage: number; heap: number };
let collections: number;
/** The last report, in MiB. */
let reported: number;
let poller: MemoryPoller;

beforeEach(() => {
  vi.useFakeTimers();
  [used, collections] = [{ live: 100, garbage: 0, heap: 40 }, 0];
  poller = new MemoryPoller(
    { totalBytes: 1000 * MIB, heapBytes: 500 * MIB },
    (live) => (reported = (live.heapBytes + live.externalBytes) / MIB),
    {
      used: () => ({ residentBytes: (used.live + used.garbage) * MIB, heapBytes: used.heap * MIB }),
      collect: () => {
        collections++;
        used.garbage = 0;
      },
    },
  );
});
afterEach(() => {
  poller.close();
  vi.useRealTimers();
});

/** @returns the number of collections so far */
function goOnWith(now: Partial<typeof used>): number {
  Object.assign(used, now);
  vi.advanceTimersByTime(10_000);
  return collections;
}

test("garbage is collected only near the limit, where it is not reported as used", () => {
  expect(goOnWith({ live: 400 })).toBe(0);
  const without = reported;
  expect([goOnWith({ garbage: 200 }), reported]).toEqual([0, without + 200]);
  expect([goOnWith({ garbage: 500 }), reported]).toEqual([1, without]);
});

test("a full member is stopped for a collection only when it has grown, also after it has been emptier", () => {
  expect([800, 810, 860, 860, 300, 750].map((live) => goOnWith({ live }))).toEqual([1, 1, 2, 2, 2, 3]);
});

test("the limit of the heap counts too", () => {
  expect(goOnWith({ live: 500, heap: 400 })).toBe(1);
});
