import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { CacheBudget, TextCache } from "./text-cache.ts";

test("caches with one budget are emptied together when it is used up, and no others", () => {
  const budget = new CacheBudget(10_000);
  const [a, b, other] = [new TextCache<number>(budget), new TextCache<number>(budget), new TextCache<number>(new CacheBudget(10_000))];
  const long = "x".repeat(4_000);
  other.set("o", 0);
  a.set(long, 1);
  b.set("b", 2, 4_000);
  expect([a.get(long), b.get("b")]).toEqual([1, 2]);
  b.set("c", 3, 2_000);
  b.set("d", 4, 2_000);
  expect([a.get(long), b.get("b"), b.get("c"), b.get("d"), other.get("o")]).toEqual([undefined, undefined, 3, 4, 0]);
});

test("a cached key does not retain the request that it is a substring of", () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const used = (): number => (collect(), process.memoryUsage().heapUsed);
  const cache = new TextCache<number>(new CacheBudget(Infinity));
  const before = used();
  for (let n = 0; n < 1_000; n++) cache.set(String(n).padEnd(100_000, "x").slice(0, 32), n);
  expect([used() - before < 20_000_000, cache.get("999".padEnd(32, "x"))]).toEqual([true, 999]);
});
