import { deepStrictEqual } from "node:assert";
import { inspect } from "node:util";
import { expect, test } from "vitest";
import { copyOnRead, share } from "./copy-on-read.ts";

type Entry = { hosts: string[] };
const plain = (): Map<string, Entry> => new Map([["a", { hosts: ["x"] }]]);
const shared = (): Map<string, Entry> => new Map([["a", share({ hosts: ["x"] })]]);

function visited(entries: Map<string, Entry>): Entry {
  const all: Entry[] = [];
  entries.forEach((entry) => all.push(entry));
  return all[0]!;
}

test.each<[string, (entries: Map<string, Entry>) => Entry]>([
  ["get", (entries) => entries.get("a")!],
  ["values", (entries) => [...entries.values()][0]!],
  ["entries", (entries) => [...entries.entries()][0]![1]],
  ["forEach", visited],
  ["a spread", (entries) => [...entries][0]![1]],
  ["Array.from", (entries) => Array.from(entries)[0]![1]],
  ["new Map", (entries) => new Map(entries).get("a")!],
  ["Object.fromEntries", (entries) => Object.fromEntries(entries)["a"]!],
])("a change of an entry from %s stays in its map", (_, read) => {
  const original = shared();
  const [first, second] = [copyOnRead(original), copyOnRead(original)];
  read(first).hosts.push("y");
  expect([first, second, original].map((entries) => entries.get("a")!.hosts)).toEqual([["x", "y"], ["x"], ["x"]]);
});

test("a copy is compared, cloned and printed like any map", () => {
  const copy = (): Map<string, Entry> => copyOnRead(shared());
  expect(copy()).toStrictEqual(plain());
  deepStrictEqual(copy(), plain());
  expect(structuredClone(copy())).toEqual(plain());
  expect(inspect(copy())).toBe(inspect(plain()));
});
