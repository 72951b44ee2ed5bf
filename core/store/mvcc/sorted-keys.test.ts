import { expect, test } from "vitest";
import { firstInOrder } from "./sorted-keys.ts";

const KEYS = Array.from({ length: 12_000 }, (_, at) => ({ rank: (at * 7919) % 101, item: at }));
const SLICES = Array.from({ length: 12 }, (_, at) => KEYS.slice(at * 1_000, (at + 1) * 1_000));

test.each([
  [150, "ascend", 15_000],
  [150, "descend", 15_000],
  [2_500, "ascend", 500_000],
  [2_500, "descend", 500_000],
  [6_000, "descend", 1_200_000],
  [Infinity, "none", 1_200_000],
] as const)("the first %d keys (%s) are those of a stable sort, with %d bytes of memory", (limit, sortOrder, bytesMax) => {
  const sign = sortOrder === "descend" ? -1 : 1;
  const expected = KEYS.toSorted((a, b) => sign * (a.rank - b.rank)).map(({ item }) => item);
  const steps = firstInOrder(SLICES, { sortOrder, limit });
  let [bytes, most, step] = [0, 0, steps.next()];
  for (; step.done !== true; step = steps.next()) most = Math.max(most, (bytes += step.value ?? 0));
  expect(step.value).toEqual(expected.slice(0, limit));
  expect([most, bytes]).toEqual([bytesMax, 8 * step.value.length]);
});
