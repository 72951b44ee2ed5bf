import { expect, test } from "vitest";
import { converted } from "../recipes/slices.ts";
import { workInTurns } from "./work-in-turns.ts";

test.each([
  [1_000, 125 + 1],
  [32, 0],
])("work on %d entries, eight to the millisecond, takes %d turns", async (length, expected) => {
  let [nowMs, turns] = [0, 0];
  const inTurns = workInTurns({ run: ({ read }) => (turns++, read()) }, () => nowMs);
  const items = Array.from({ length }, (_, at) => at);
  const even = converted(items, (item) => ((nowMs += 1 / 8), item % 2 === 0 ? item : undefined));
  expect(await inTurns(length, even)).toEqual(items.filter((item) => item % 2 === 0));
  expect(turns).toBe(expected);
});
