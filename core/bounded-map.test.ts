import { expect, test } from "vitest";
import { BoundedMap } from "./bounded-map.ts";

test("set() evicts the key that was set least recently, however recently it was read", () => {
  const map = new BoundedMap<string, number>(2).set("a", 1).set("b", 2).set("a", 3);
  expect(map.get("b")).toBe(2);
  expect([...map.set("c", 4)]).toEqual([
    ["a", 3],
    ["c", 4],
  ]);
});

test("use() creates a value once, and keeps it from eviction", () => {
  const map = new BoundedMap<string, number>(2);
  let created = 0;
  const use = (key: string) => map.use(key, () => ++created);
  expect(["a", "b", "a", "c", "a", "b"].map(use)).toEqual([1, 2, 1, 3, 1, 4]);
});
