import { expect, test } from "vitest";
import { JsonMap, LazyList, jsonPieces } from "./long-json.ts";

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

test("any long value is encoded in pieces, and to the same text", () => {
  const items = Array.from({ length: 30_000 }, (_, at) => (at % 7 === 0 ? undefined : { at, when: new Date(at), left: undefined }));
  const names = items.map((item, at) => [`key "${at}"`, item] as const);
  for (const value of [
    items,
    { a: { b: items } },
    Object.fromEntries(names),
    { values: new JsonMap([...names, ["__proto__", { at: 0 }]] as [string, unknown][]) },
  ]) {
    const pieces = [...jsonPieces(value)];
    expect(pieces.join("")).toBe(JSON.stringify(value));
    expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThan(70_000);
  }
  const text = "x".repeat(3_000_000);
  expect([...jsonPieces([text, text, text])].join("")).toBe(JSON.stringify([text, text, text]));
});
