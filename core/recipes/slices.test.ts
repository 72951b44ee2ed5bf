import { expect, test } from "vitest";
import type { Host } from "./client-port.ts";
import { converted, inSlices } from "./slices.ts";

test.each([
  [1_000, 125 + 1],
  [32, 0],
])("work on %d entries, eight to the millisecond, takes %d turns", async (length, expected) => {
  let [nowMs, turns] = [0, 0];
  const host = { monotonicMs: () => nowMs, inTurn: async (slice) => (turns++, slice()) } as Host;
  const items = Array.from({ length }, (_, at) => at);
  const even = converted(items, (item) => ((nowMs += 1 / 8), item % 2 === 0 ? item : undefined));
  expect(await inSlices(host, length, even)).toEqual(items.filter((item) => item % 2 === 0));
  expect(turns).toBe(expected);
});
