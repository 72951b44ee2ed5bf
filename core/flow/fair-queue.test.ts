import { expect, test } from "vitest";
import { FairQueue } from "./fair-queue.ts";

test("FairQueue is FIFO within a flow and round-robin between flows", () => {
  const queue = new FairQueue<string>();
  for (const item of ["a1", "a2", "a3", "b1", "c1", "c2"]) queue.push(item[0]!, item);
  expect([queue.size, queue.sizeOf("a"), queue.sizeOf("d")]).toEqual([6, 3, 0]);
  expect(Array.from({ length: 7 }, () => queue.shift())).toEqual(["a1", "b1", "c1", "a2", "c2", "a3", undefined]);
  expect([queue.size, queue.shift()]).toEqual([0, undefined]);
});
