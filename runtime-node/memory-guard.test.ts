import { afterEach, beforeEach, expect, test } from "vitest";
import { MemoryGuard } from "./memory-guard.ts";

const MIB = 2 ** 20;
const QUOTA = 1000 * MIB;

let dataBytes: number;
let notices: string[];
const readers: string[] = [];
let guard: MemoryGuard;
const replica = { quotaBytes: QUOTA, store: { sizeInUseBytes: () => dataBytes, keyCount: () => 0 } };
const collected = (heap: number): void => guard.collected({ heapBytes: heap * MIB, externalBytes: 0 });

beforeEach(() => {
  notices = [];
  replica.quotaBytes = QUOTA;
  const memory = { totalBytes: 4000 * MIB, heapBytes: 500 * MIB };
  guard = new MemoryGuard({
    memory,
    quotaBytes: QUOTA,
    replica,
    shed: () => readers.splice(0).length,
    onNotice: (level, message) => void notices.push(`${level}: ${message}`),
  });
  guard.close(); // only the collections below count
});
afterEach(() => guard.close());

test("the quota follows what the memory can hold, and returns when there is enough again", () => {
  dataBytes = 0;
  collected(30);
  expect(replica.quotaBytes).toBeLessThan(QUOTA);
  expect(notices).toEqual([]); // nobody is hindered yet
  dataBytes = 300 * MIB;
  collected(390);
  expect(replica.quotaBytes).toBeLessThan(320 * MIB);
  collected(395);
  expect(notices).toEqual(["warn: the memory is nearly used up: the space quota is lowered"]);
  dataBytes = 10 * MIB;
  collected(40);
  expect(notices.slice(1)).toEqual(["info: there is enough memory again"]);
});

test("readers are ended when the heap is nearly used up, and writers keep their quota then", () => {
  dataBytes = 300 * MIB;
  readers.push("a", "b");
  collected(390);
  const quota = replica.quotaBytes;
  expect(readers).toHaveLength(2);
  collected(410);
  expect([readers, replica.quotaBytes, notices.at(-1)]).toEqual([[], quota, expect.stringContaining("long replies and watches")]);
  readers.push("c");
  collected(410);
  expect(replica.quotaBytes).toBeLessThan(quota);
});

test("what frees space keeps some room, however full the memory is", () => {
  dataBytes = 300 * MIB;
  collected(499);
  expect(replica.quotaBytes).toBe(270 * MIB);
});
