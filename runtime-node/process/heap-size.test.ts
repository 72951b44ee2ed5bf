import { expect, test } from "vitest";
import { correctedHeapMib } from "./heap-size.ts";

const MIB = 2 ** 20;
const GIB = 2 ** 30;

test.each([
  ["a reservation below the limit", 128 * MIB, { totalBytes: 2 * GIB, heapBytes: 259 * MIB }, 1_024],
  ["a reservation on a large machine", GIB, { totalBytes: 64 * GIB, heapBytes: 524 * MIB }, 4_096],
  ["a reservation that has not shrunk the heap", 128 * MIB, { totalBytes: 512 * MIB, heapBytes: 259 * MIB }, undefined],
  ["a limit that Node has seen", 8 * GIB, { totalBytes: 8 * GIB, heapBytes: 2 * GIB }, undefined],
  ["no limit", 0, { totalBytes: 8 * GIB, heapBytes: 2 * GIB }, undefined],
])("the heap for %s", (_, seenBytes, memory, mib) => {
  expect(correctedHeapMib(seenBytes, memory)).toBe(mib);
});
