import { expect, test } from "vitest";
import { PendingPositions } from "./pending-positions.ts";

/** Mostly tombstones, in two blocks of which the later one has the lower number. */
const placesOf = (count: number): number[] =>
  Array.from({ length: count }, (_, at) => (at < count / 2 ? 2 ** 23 : 2 ** 22) + 5 * at + 3 * Math.floor(at / 700));

test("thousands of refs are replaced, also twice, with a few lookups each", () => {
  let looks = 0;
  const places = placesOf(5_000);
  const positions = new PendingPositions(new Proxy(places, { get: (list, name) => (looks++, Reflect.get(list, name) as unknown) }));
  const wanted = Array.from({ length: 10_000 }, (_, n) => (n * 7_919) % 5_000);
  expect(wanted.map((at, n) => positions.replace(places[at]!, 1 + 5 * n))).toEqual(wanted);
  expect(looks).toBeLessThan(10 * wanted.length);
});

test("refs that were added or moved later are found", () => {
  const places = placesOf(10);
  const positions = new PendingPositions(places);
  places.length = 20;
  positions.replace(places[3]!, 1);
  [places[5], places[10]] = [6, 77];
  expect([positions.replace(6, 100), positions.replace(77, 200), places[5], places[10]]).toEqual([5, 10, 100, 200]);
  expect(() => positions.replace(77, 300)).toThrow("not among its writes");
});
