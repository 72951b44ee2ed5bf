import { expect, test, vi } from "vitest";
import { type Bytes, prefixEnd } from "../../bytes/bytes.ts";
import { RangeIndex } from "./range-index.ts";

test("prefixes of thousands of lengths are found without a lookup for each length", () => {
  const index = new RangeIndex<{ length: number }>();
  const key = "p".repeat(3_000) as Bytes;
  for (let length = 1; length <= 4_000; length++) {
    const prefix = (length % 100 === 0 ? "p" : "q").repeat(length) as Bytes;
    index.set({ key: prefix, end: prefixEnd(prefix) }, { length });
  }
  const lookups = vi.spyOn(Map.prototype, "get");
  const found = [...index.containing(key)];
  const { length: count } = lookups.mock.calls;
  lookups.mockRestore();
  expect(found.map(({ length }) => length)).toEqual(Array.from({ length: 30 }, (_, at) => 100 * (at + 1)));
  expect(count).toBeLessThan(200);
  index.check();
});
