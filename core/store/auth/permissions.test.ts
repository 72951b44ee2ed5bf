import { expect, test } from "vitest";
import { type Bytes, EMPTY, ZERO, ascii } from "../../bytes/bytes.ts";
import { RangeSet } from "./permissions.ts";

const setOf = (...ranges: readonly (readonly [string, string])[]): RangeSet =>
  new RangeSet(ranges.map(([key, end]) => ({ type: "read", key: ascii(key), end: end as Bytes })));

test.each<[string, string, boolean]>([
  ["a", EMPTY, false],
  ["b", EMPTY, true],
  ["b", "e", true], // two that touch
  ["b", "e0", false],
  ["e", EMPTY, false],
  ["g", EMPTY, true],
  ["g0", EMPTY, false],
  ["c", "j", false], // both ends, but not what is between them
  ["d", "b", true], // backwards
  ["j", "c", false],
  ["j", ZERO, false],
  ["x", ZERO, true],
  ["y", "z", true],
])("among many permissions, the range from %j to %j is covered: %s", (key, end, isCovered) => {
  const set = setOf(["x", ZERO], ["c", "e"], ["i", "k"], ["g", EMPTY], ["b", "c"], ["m", "n"]);
  expect([set.covers(ascii(key), end as Bytes), setOf().covers(ascii(key), end as Bytes)]).toEqual([isCovered, false]);
});
