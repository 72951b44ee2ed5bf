import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { MemoryGuard } from "./memory-guard.ts";

const MIB = 2 ** 20;
const QUOTA = 1000 * MIB;

let dataBytes: number;
let logged: string[];
const readers: string[] = [];
let forced: number;
let left: string;
let watches = 0;
let guard: MemoryGuard;
const replica = { quotaBytes: QUOTA, store: { sizeInUseBytes: () => dataBytes, keyCount: () => 0 } };
const collected = (heap: number): void => guard.collected({ heapBytes: heap * MIB, externalBytes: 0 });

beforeEach(() => {
  vi.useFakeTimers();
  [logged, forced] = [[], 0];
  replica.quotaBytes = QUOTA;
  const memory = { totalBytes: 4000 * MIB, heapBytes: 500 * MIB };
  guard = new MemoryGuard({
    memory,
    quotaBytes: QUOTA,
    replica,
    shed: () => readers.splice(0).length,
    watches: () => watches,
    setHeapLeft: (now) => void (left = now),
    collect: () => void forced++,
    onNotice: (level, message) => void logged.push(`${level}: ${message}`),
  });
  guard.close(); // only the collections below count
});
afterEach(() => {
  guard.close();
  vi.useRealTimers();
});

test("the quota drops under memory pressure, and recovers afterwards", () => {
  dataBytes = 0;
  collected(30);
  expect(replica.quotaBytes).toBeLessThan(QUOTA);
  expect(logged).toEqual([]); // no write is refused yet
  dataBytes = 300 * MIB;
  collected(390);
  expect(replica.quotaBytes).toBeLessThan(320 * MIB);
  collected(395);
  expect(logged).toEqual(["warn: the memory is nearly used up: the space quota is lowered"]);
  dataBytes = 10 * MIB;
  collected(40);
  expect(logged.slice(1)).toEqual(["info: there is enough memory again"]);
});

test("a nearly full heap sheds readers, and leaves the quota unchanged", () => {
  dataBytes = 300 * MIB;
  readers.push("a", "b");
  collected(390);
  const quota = replica.quotaBytes;
  expect(readers).toHaveLength(2);
  collected(410);
  expect([readers, replica.quotaBytes, logged.at(-1)]).toEqual([[], quota, expect.stringContaining("long replies and watches")]);
  readers.push("c");
  collected(410);
  expect(replica.quotaBytes).toBeLessThan(quota);
});

test("space-freeing commands keep some quota, however full the memory is", () => {
  dataBytes = 300 * MIB;
  collected(499);
  expect(replica.quotaBytes).toBe(270 * MIB);
});

test("a spike of under 30 seconds does not lower the quota, unless memory is exhausted", () => {
  dataBytes = 300 * MIB;
  collected(100);
  const quota = replica.quotaBytes;
  for (const heap of [390, 390, 100, 390, 390]) {
    collected(heap);
    vi.advanceTimersByTime(20_000);
    expect(replica.quotaBytes).toBe(quota);
  }
  collected(390);
  expect(replica.quotaBytes).toBeLessThan(320 * MIB);
  collected(100);
  guard.collected({ heapBytes: 100 * MIB, externalBytes: 3_600 * MIB });
  expect(replica.quotaBytes).toBeLessThan(300 * MIB);
});

test("a lowered quota is rechecked by forced collections, with backoff", () => {
  dataBytes = 300 * MIB;
  collected(499);
  vi.advanceTimersByTime(2_000 + 4_000 + 8_000);
  expect(forced).toBe(3);
  collected(100);
  vi.advanceTimersByTime(3_600_000);
  expect(forced).toBe(3);
});

test("watches are refused before writes, and forced collections recheck that", () => {
  dataBytes = 0;
  const after = (heap: number): string => (collected(heap), left);
  expect([after(330), after(360), after(380), logged]).toEqual(["enough", "little", "none", []]);
  vi.advanceTimersByTime(2_000);
  expect([forced, after(100)]).toEqual([1, "enough"]);
  vi.advanceTimersByTime(3_600_000);
  expect(forced).toBe(1);
});

test("after a long shortage, garbage is collected soon when most watches have ended", () => {
  [dataBytes, watches] = [0, 100];
  collected(380);
  vi.advanceTimersByTime(130_000);
  [forced, watches] = [0, 50];
  vi.advanceTimersByTime(2_000);
  expect(forced).toBe(0);
  watches = 49;
  vi.advanceTimersByTime(2_000);
  expect(forced).toBe(1);
});
