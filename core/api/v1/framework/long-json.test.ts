import { expect, test } from "vitest";
import { InParts, LazyList, Listing, jsonChunks } from "./long-json.ts";

test("a long list is encoded in chunks, to the same text as a short one", () => {
  for (const length of [0, 3, 1_000, 1_001, 12_345]) {
    const items = Array.from({ length }, (_, at) => ({ at, text: 'é"\u2028' }));
    for (const rest of [{}, { revision: 7 }]) {
      const chunks = [...jsonChunks({ events: new LazyList(items, ({ at, text }) => ({ at, text, more: [at] })), ...rest })];
      expect(chunks.join("")).toBe(JSON.stringify({ events: items.map((item) => ({ ...item, more: [item.at] })), ...rest }));
      expect(chunks.length).toBe(Math.ceil(chunks.join("").length / 2 ** 16));
    }
  }
  expect([...jsonChunks(null), ...jsonChunks({}), ...jsonChunks("text")]).toEqual(["null", "{}", '"text"']);
});

test("long lists may be anywhere in a value, also empty ones", () => {
  const value = { a: [1, { left: undefined, b: new LazyList(new Set([1, 2]), String), c: null }], d: new LazyList(new Set(), String) };
  expect([...jsonChunks(value)]).toEqual(['{"a":[1,{"b":["1","2"],"c":null}],"d":[]}']);
});

test("short entries with a large total size are encoded in chunks", () => {
  for (const length of [0, 1, 100]) {
    const entries = Array.from({ length }, (_, at) => ({ at, keys: new LazyList(new Set([at]), String), text: "t".repeat(10_000) }));
    for (const some of [entries, entries.map(({ text }) => ({ text }))]) {
      const chunks = [...jsonChunks({ results: new InParts(some) })];
      expect([chunks.join(""), JSON.stringify({ results: new InParts(some) })]).toEqual(Array(2).fill(JSON.stringify({ results: some })));
      expect(Math.max(...chunks.map((chunk) => chunk.length))).toBeLessThan(80_000);
    }
  }
});

test("a listing is encoded in chunks, to the same text as its value, without inspecting its entries", () => {
  const items = Array.from({ length: 30_000 }, (_, at) => (at % 7 === 0 ? undefined : { at, when: new Date(at), left: undefined }));
  const named = Object.fromEntries([...items.map((item, at) => [`key "${at}"`, item]), ["__proto__", 1]]) as object;
  for (const [listing, value] of [
    [new Listing(items, 1), items],
    [new Listing({ a: { b: items, c: [], d: null }, left: undefined, revision: 7 }, 3), { a: { b: items, c: [], d: null }, revision: 7 }],
    [new Listing({ values: new Map(Object.entries(named)) }, 2), { values: named }],
  ] as const) {
    const chunks = [...jsonChunks(listing)];
    expect(chunks.join("")).toBe(JSON.stringify(value));
    expect([listing.isShort, Math.max(...chunks.map(({ length }) => length)) < 140_000]).toEqual([false, true]);
  }
  const one = new Listing([items], 1);
  expect([one.isShort, [...one.slices()].length]).toEqual([true, 2]);
});

test("a large entry is not copied to join it to the text before it", () => {
  const value = "x".repeat(900_000);
  const events = new LazyList([value], String, ({ length }) => length);
  expect([...jsonChunks({ events })].map(({ length }) => length)).toEqual(['{"events":'.length, `["${value}"`.length, "]}".length]);
});
