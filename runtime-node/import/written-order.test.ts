import { expect, test } from "vitest";
import { WrittenOrder } from "./written-order.ts";

test("the write order follows from the ranks of the keys", () => {
  const written = new WrittenOrder();
  // Revision 2 has written "b"; 3 "c", "a" and "d"; 4 "a" and "b"; 5 "e", which is left out, and "d".
  const keys = [..."b", ..."cad", ..."ab", ..."ed"];
  const numbers = [2, 3, 3, 3, 4, 4, 5, 5].map((revision) => written.add(revision));
  const sorted = numbers.filter((number) => keys[number] !== "e").toSorted((a, b) => (keys[a]! < keys[b]! ? -1 : 1));
  for (const [at, number] of sorted.entries()) written.rank(number, at + 1);
  expect([...written.ofLast(4)]).toEqual([[0], [1, 0, 2], [0, 1], [0]]);
  expect([...written.ofLast(2)]).toEqual([[0, 1], [0]]);
  expect([...written.ofLast(0)]).toEqual([]);
});

test("the write order can span several chunks", () => {
  const written = new WrittenOrder();
  const count = 2 ** 16 + 10;
  for (let number = 0; number < count; number++) written.rank(written.add(7), count - number);
  expect([...written.ofLast(1)]).toEqual([Array.from({ length: count }, (_, at) => count - 1 - at)]);
});
