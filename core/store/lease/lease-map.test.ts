import { expect, test } from "vitest";
import { LeaseMap } from "./lease-map.ts";

const COUNT = 20_000;

test.each([1, 10, 61, 256, 1_000, 65_536])("ids that are %i apart are spread over many shards, and found", (step) => {
  const map = new LeaseMap<number>();
  for (let n = 1; n <= COUNT; n++) map.set(String(n * step), n);
  expect(map.largestShard).toBeLessThan(COUNT / 30);
  map.delete(String(7 * step));
  expect([6, 7, 8, COUNT + 1].map((n) => map.get(String(n * step)))).toEqual([6, undefined, 8, undefined]);
});
