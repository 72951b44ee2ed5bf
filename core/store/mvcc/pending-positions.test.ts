import { expect, test } from "vitest";
import { PendingPositions } from "./pending-positions.ts";

/** Mostly tombstones, in two blocks of which the later one has the lower number. */
const refsOf = (count: number): number[] =>
  Array.from({ length: count }, (_, at) => (at < count / 2 ? 2 ** 23 : 2 ** 22) + 5 * at + 3 * Math.floor(at / 700));

test("thousands of refs are replaced, also twice, with a few lookups each", () => {
  let lookups = 0;
  const refs = refsOf(5_000);
  const positions = new PendingPositions(new Proxy(refs, { get: (list, name) => (lookups++, Reflect.get(list, name) as unknown) }));
  const wanted = Array.from({ length: 10_000 }, (_, n) => (n * 7_919) % 5_000);
  expect(wanted.map((at, n) => positions.replace(refs[at]!, 1 + 5 * n))).toEqual(wanted);
  expect(lookups).toBeLessThan(10 * wanted.length);
});

test("refs that were added or moved later are found", () => {
  const refs = refsOf(10);
  const positions = new PendingPositions(refs);
  refs.length = 20;
  positions.replace(refs[3]!, 1);
  [refs[5], refs[10]] = [6, 77];
  expect([positions.replace(6, 100), positions.replace(77, 200), refs[5], refs[10]]).toEqual([5, 10, 100, 200]);
  expect(() => positions.replace(77, 300)).toThrow("not among its writes");
});
