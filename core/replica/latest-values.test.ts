import { expect, test } from "vitest";
import { LatestValues } from "./latest-values.ts";

test("values are found by their numbers, also after a slot collision", () => {
  const values = new LatestValues<string>();
  const numbers = [1, 2, 64, 65, 66, 1_000, 4_097];
  for (const number of numbers) values.set(number, `v${number}`);
  expect(numbers.map((number) => values.get(number))).toEqual(numbers.map((number) => `v${number}`));
  expect([...values.values()].sort()).toEqual(numbers.map((number) => `v${number}`).sort());
  expect(values.size).toBe(numbers.length);
  expect(values.get(3)).toBeUndefined();
  expect(values.has(129)).toBe(false);
  values.delete(65);
  values.delete(65);
  values.set(2, "again");
  expect([values.size, values.has(65), values.has(1), values.get(2)]).toEqual([numbers.length - 1, false, true, "again"]);
  values.clear();
  expect([values.size, values.has(1), [...values.values()]]).toEqual([0, false, []]);
});

test("a sliding window of any size works", () => {
  const values = new LatestValues<number>();
  for (let next = 1; next <= 10_000; next++) {
    values.set(next, -next);
    const oldest = next - (next % 150);
    values.delete(oldest - 1);
    expect(values.get(next)).toBe(-next);
    expect(values.has(oldest - 1)).toBe(false);
  }
});
