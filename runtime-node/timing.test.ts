import { expect, test } from "vitest";
import { randomBytes } from "./timing.ts";

test("random bytes are never the same, and do not change later", () => {
  const sizes = [...Array.from({ length: 500 }, (_, n) => 12 + (n % 37)), 1_024, 5_000];
  const all = sizes.map((size) => randomBytes(size)).map((bytes) => ({ bytes, first: bytes.join() }));
  expect(all.map(({ bytes }) => bytes.length)).toEqual(sizes);
  expect(all.filter(({ bytes, first }) => bytes.join() !== first || /(^|,)(0,){7}0/.test(first))).toEqual([]);
  expect(new Set(all.map(({ bytes }) => bytes.slice(-12).join())).size).toBe(sizes.length);
});
