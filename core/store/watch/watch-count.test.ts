import { expect, test } from "vitest";
import { type MemoryLeft, WatchCount } from "./watch-count.ts";

/** @returns how many more are admitted, of 10,000 */
function fill(count: WatchCount): number {
  for (let opened = 0; ; opened++) {
    try {
      count.admit();
    } catch {
      return opened;
    }
    count.opened();
  }
}

test.each<[MemoryLeft, number, number]>([
  ["enough", 3_000, 7_000],
  ["little", 3_000, 0],
  ["little", 10, 990],
  ["none", 10, 0],
])("with %s memory and %i watches, %i more are admitted", (left, open, more) => {
  const count = new WatchCount(10_000);
  count.opened(open);
  count.setMemoryLeft(left);
  expect([fill(count), count.usage.refused]).toEqual([more, 1]);
});

test("without free memory, a new watch can only replace a closed one; after recovery, only the limit applies", () => {
  const count = new WatchCount(10_000);
  count.opened(10);
  count.setMemoryLeft("none");
  count.closed(3);
  expect(fill(count)).toBe(3);
  count.setMemoryLeft("enough");
  expect(fill(count)).toBe(9_990);
});
