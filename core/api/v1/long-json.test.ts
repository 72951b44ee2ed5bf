import { expect, test } from "vitest";
import { LazyList, jsonPieces } from "./long-json.ts";

test("a long list is encoded in pieces, and to the same text as any other", () => {
  for (const length of [0, 3, 1_000, 1_001, 12_345]) {
    const items = Array.from({ length }, (_, at) => ({ at, text: 'é"\u2028' }));
    for (const rest of [{}, { revision: 7 }]) {
      const pieces = [...jsonPieces({ events: new LazyList(items, ({ at, text }) => ({ at, text, more: [at] })), ...rest })];
      expect(pieces.join("")).toBe(JSON.stringify({ events: items.map((item) => ({ ...item, more: [item.at] })), ...rest }));
      expect(pieces.length).toBe(Math.ceil(pieces.join("").length / 2 ** 16));
    }
  }
  expect([...jsonPieces(null), ...jsonPieces({}), ...jsonPieces("text")]).toEqual(["null", "{}", '"text"']);
});

test("long lists may be anywhere in a value, also empty ones", () => {
  const value = { a: [1, { left: undefined, b: new LazyList(new Set([1, 2]), String), c: null }], d: new LazyList(new Set(), String) };
  expect([...jsonPieces(value)]).toEqual(['{"a":[1,{"b":["1","2"],"c":null}],"d":[]}']);
});
