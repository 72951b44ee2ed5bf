import { expect, test } from "vitest";
import { converted } from "../recipes/slices.ts";
import { workInTurns } from "./work-in-turns.ts";

test.each([
  [1_000, 1 / 8, 125 + 1],
  [32, 1 / 64, 0],
  [32, 1, 32],
])("work on %d entries of %d ms each waits for %d turns", async (length, ms, expected) => {
  let [nowMs, turns] = [0, 0];
  const inTurns = workInTurns({ run: ({ read, isLight }) => (isLight() || turns++, read()) }, () => nowMs);
  const items = Array.from({ length }, (_, at) => at);
  const even = converted(items, (item) => ((nowMs += ms), item % 2 === 0 ? item : undefined));
  expect(await inTurns(length, even)).toEqual(items.filter((item) => item % 2 === 0));
  expect(turns).toBe(expected);
});
