import { expect, test } from "vitest";
import { DeltaArray } from "./delta-array.ts";

test.each([
  ["close to the first", [1_700_000_000_000, 1_700_000_000_001, 1_700_004_000_000]],
  ["before the first", [1_700_000_000_000, 5, 1_700_000_000_000]],
  ["much later", [0, 2 ** 32, 3, 2 ** 52]],
  ["with a fraction", [7, 7.5]],
])("numbers %s are stored exactly", (_, numbers) => {
  const kept = new DeltaArray(numbers.length + 1, numbers[0]);
  for (const [at, number] of numbers.entries()) kept.set(at, number);
  expect(numbers.map((_number, at) => kept.get(at))).toEqual(numbers);
  expect(kept.get(numbers.length)).toBe(numbers[0]);
});
