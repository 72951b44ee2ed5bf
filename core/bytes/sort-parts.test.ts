import fc from "fast-check";
import { expect, test } from "vitest";
import { sortParts } from "./sort-parts.ts";

function sorted(parts: readonly Uint8Array[]): number[] {
  const starts = new Uint32Array(parts.length + 1);
  for (const [at, { length }] of parts.entries()) starts[at + 1] = starts[at]! + length;
  const order = Uint32Array.from(parts.keys());
  sortParts(order, Buffer.concat(parts), starts, starts.subarray(1));
  return [...order];
}

test("sortParts() sorts like Buffer.compare(), and equal parts by number", () => {
  const part = fc.oneof(
    fc.uint8Array({ maxLength: 5 }),
    fc.array(fc.constantFrom(0, 1, 255), { maxLength: 12 }).map((all) => Uint8Array.from(all)),
  );
  fc.assert(
    fc.property(fc.array(part, { maxLength: 60 }), (parts) => {
      const expected = [...parts.keys()].sort((a, b) => Buffer.compare(parts[a]!, parts[b]!) || a - b);
      expect(sorted(parts)).toEqual(expected);
    }),
  );
});

test("sortParts() handles long common prefixes", () => {
  const long = new Uint8Array(200_000).fill(97);
  expect(sorted([Buffer.concat([long, Buffer.from("b")]), long, Buffer.concat([long, Buffer.from("a")]), long])).toEqual([1, 3, 2, 0]);
});
