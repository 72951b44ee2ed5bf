import fc from "fast-check";
import { expect, test } from "vitest";
import { type Bytes, EMPTY, ZERO, ascii } from "../../bytes/bytes.ts";
import { RangeSet } from "./permissions.ts";

const setOf = (...ranges: readonly (readonly [string, string])[]): RangeSet =>
  new RangeSet(ranges.map(([key, end]) => ({ type: "read", key: ascii(key), end: end as Bytes })));

test.each<[string, string, boolean]>([
  ["a", EMPTY, false],
  ["b", EMPTY, true],
  ["b", "e", true], // two adjacent ranges
  ["b", "e0", false],
  ["e", EMPTY, false],
  ["g", EMPTY, true],
  ["g0", EMPTY, false],
  ["c", "j", false], // both ends, but not the gap between them
  ["d", "b", true], // backwards
  ["j", "c", false],
  ["j", ZERO, false],
  ["x", ZERO, true],
  ["y", "z", true],
])("among many permissions, the range from %j to %j is covered: %s", (key, end, isCovered) => {
  const set = setOf(["x", ZERO], ["c", "e"], ["i", "k"], ["g", EMPTY], ["b", "c"], ["m", "n"]);
  expect([set.covers(ascii(key), end as Bytes), setOf().covers(ascii(key), end as Bytes)]).toEqual([isCovered, false]);
});

test("a range is covered if each of its keys is, including by adjacent single keys", () => {
  const keys = ["a", "a\0", "a\0\0", "a\0\0\0", "aa", "b", "b\0", "b\0\0", "c"];
  // Every gap between two keys contains a probe.
  const probes = [...keys, ...keys.map((key) => `${key}\0`)];
  const range = fc.tuple(fc.constantFrom(...keys), fc.constantFrom(...keys, EMPTY, EMPTY, EMPTY, ZERO));
  const has = ([key, end]: readonly [string, string], probe: string): boolean =>
    end === EMPTY ? probe === key : probe >= key && (end === ZERO || probe < end);
  fc.assert(
    fc.property(fc.array(range, { maxLength: 6 }), range, (granted, wanted) => {
      const inside = probes.filter((probe) => has(wanted, probe));
      fc.pre(inside.length > 0);
      const isCovered = inside.every((probe) => granted.some((one) => has(one, probe)));
      expect(setOf(...granted).covers(ascii(wanted[0]), wanted[1] as Bytes)).toBe(isCovered);
    }),
    {
      numRuns: 3_000,
      examples: [
        [
          [
            ["a", EMPTY],
            ["a\0", EMPTY],
          ],
          ["a", "a\0\0"],
        ],
      ],
    },
  );
});
