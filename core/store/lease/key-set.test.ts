import { expect, test } from "vitest";
import type { Bytes } from "../../bytes/bytes.ts";
import { KeySet, type AccessCheck } from "./key-set.ts";

test.each([1, 20_000])("a set has each key of %i bytes once", (bytes) => {
  const [a, b, c] = ["a", "b", "c"].map((name) => name.padStart(bytes, "k") as Bytes) as [Bytes, Bytes, Bytes];
  const keys = new KeySet(a)
    .attach(b)
    .attach(b)
    .attach("short" as Bytes);
  keys.detach(a);
  keys.detach(a);
  keys.detach(c);
  expect([keys.size, keys.list().toSorted(), [a, b, c].map((key) => keys.has(key))]).toEqual([2, [b, "short"], [false, true, false]]);
  expect([keys.bytes, keys.some(1).length, keys.some(3).length]).toEqual([bytes + 5, 1, 2]);
});

test("write access to all keys is checked once, and then updated as keys are attached and detached", () => {
  const keys = new KeySet("a/0" as Bytes);
  for (let at = 0; at < 1_000; at++) keys.attach(`${at % 2 === 0 ? "a" : "c"}/${at}` as Bytes);
  let checks = 0;
  const right = (name: string, allowed: RegExp): AccessCheck => ({
    name,
    covers: ({ key, end }) => (checks++, end === "" && allowed.test(key)),
  });
  const both = right("both", /^[ac]/);
  expect([keys.findDenied(both), keys.findDenied(right("one", /^a/))]).toEqual([undefined, "c/1"]);
  checks = 0;
  expect(keys.attach("c/new" as Bytes).findDenied(both)).toBeUndefined();
  expect(
    keys
      .attach("b/1" as Bytes)
      .attach("b/2" as Bytes)
      .findDenied(both),
  ).toBe("b/1");
  expect(checks).toBeLessThan(10);
  keys.detach("b/1" as Bytes);
  expect(keys.findDenied(both)).toBe("b/2");
  keys.detach("b/2" as Bytes);
  expect(keys.findDenied(both)).toBeUndefined();
  expect(keys.findDenied(right("both, after a change of roles", /^c/))).toBe("a/0");
});
