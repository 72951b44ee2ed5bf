import fc from "fast-check";
import { expect, test } from "vitest";
import { type Bytes, HASHED_MAX } from "../../bytes/bytes.ts";
import { KeyMap } from "./key-map.ts";

const KEYS = [1, HASHED_MAX, HASHED_MAX + 1].flatMap((length) => ["a", "b", "c"].map((last) => last.padStart(length, "k") as Bytes));

test("behaves like a map, with keys of any length", () => {
  const step = fc.tuple(fc.constantFrom(...KEYS), fc.option(fc.nat(9)));
  const numbered = (entries: Iterable<readonly [Bytes, number]>): string[] =>
    Array.from(entries, ([key, value]) => `${KEYS.indexOf(key)}: ${value}`).toSorted();
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: "max" }), (steps) => {
      const [ours, model] = [new KeyMap<number>(), new Map<Bytes, number>()];
      for (const [key, value] of steps) {
        if (value === null) expect(ours.delete(key)).toBe(model.delete(key));
        else expect(ours.set(key, value).size).toBe(model.set(key, value).size);
      }
      expect(KEYS.map((key) => [ours.has(key), ours.get(key)])).toEqual(KEYS.map((key) => [model.has(key), model.get(key)]));
      const values = [...ours.values()];
      expect(numbered([...ours.keys()].map((key, at) => [key, values[at]!]))).toEqual(numbered(model));
    }),
  );
});
