import { expect, test } from "vitest";
import { copyPlain, isPlainData } from "./plain-data.ts";

const objectsIn = (value: unknown): object[] =>
  typeof value === "object" && value !== null ? [value, ...Object.values(value).flatMap(objectsIn)] : [];

test.each(["null", '"text"', "[]", '{"a":[1,{"b":[[]]}],"c":null}', '{"__proto__":{"a":[1]}}'])("a copy of %s shares no object", (text) => {
  const value: unknown = JSON.parse(text);
  const copy = copyPlain(value);
  expect([isPlainData(value), JSON.stringify(copy)]).toEqual([true, text]);
  expect(new Set([value, copy].flatMap(objectsIn)).size).toBe(2 * objectsIn(value).length);
});

const shared = {};

test.each<[string, unknown]>([
  ["an instance of a class", new Date(0)],
  ["an object without a prototype", Object.create(null)],
  ["a function", () => 1],
  ["an accessor", Object.defineProperty({}, "a", { get: () => 1, enumerable: true })],
  ["a hidden property", Object.defineProperty({}, "a", { value: 1, writable: true })],
  ["a symbol", { [Symbol("a")]: [] }],
  ["a frozen object", Object.freeze({})],
  ["an array with properties", /a/.exec("a")],
  ["the same object twice", [shared, shared]],
  ["very deep nesting", JSON.parse("[".repeat(20_000) + "]".repeat(20_000))],
])("a value with %s is not plain data", (_, part) => {
  expect(isPlainData({ part })).toBe(false);
});
