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
function pollWith(now: Partial<typeof used>): number {
  Object.assign(used, now);
  vi.advanceTimersByTime(10_000);
  return collections;
}

test("garbage is collected only near the limit, where it is not reported as used", () => {
  expect(pollWith({ live: 400 })).toBe(0);
  const without = reported;
  expect([pollWith({ garbage: 200 }), reported]).toEqual([0, without + 200]);
  expect([pollWith({ garbage: 500 }), reported]).toEqual([1, without]);
});

test("a full member forces a collection only after growth, also if it shrank before", () => {
  expect([800, 810, 860, 860, 300, 750].map((live) => pollWith({ live }))).toEqual([1, 1, 2, 2, 2, 3]);
});

test("the limit of the heap counts too", () => {
  expect(pollWith({ live: 500, heap: 400 })).toBe(1);
});
