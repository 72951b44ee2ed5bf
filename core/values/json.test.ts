import { runInNewContext } from "node:vm";
import fc from "fast-check";
import { expect, test } from "vitest";
import { readJson, writeJson } from "./json.ts";
import { losesDigits, mayHaveLongNumber, restoreNumbers } from "./numbers.ts";

const ID = "912345678901234567";

class Account {
  readonly id = 1;
  readonly describe = (): string => "a method";
  readonly [Symbol.toStringTag] = "Account";
}

test.each<[string, unknown]>([
  ["undefined members", { a: undefined, b: [{ c: undefined }] }],
  ["dates", { at: new Date(0) }],
  ["toJSON, also of a Map", [new URL("http://a/"), Buffer.of(1), Object.assign(new Map(), { toJSON: () => [] })]],
  ["instances", new Account()],
  ["objects without a prototype, or of another realm", [Object.create(null), runInNewContext("({ a: [1] })")]],
  ["floats", [0.1 + 0.2, 1e21, 2 ** 60, 5e-324, Math.round(-0.2)]],
  ["deep values", JSON.parse(`${"[".repeat(200)}${"]".repeat(200)}`)],
])("writeJson() writes %s as JSON.stringify does", (_, value) => {
  expect(writeJson(value)).toBe(JSON.stringify(value));
});

const circular: unknown[] = [];
circular.push(circular, circular);

test.each<[unknown, string]>([
  [new Map(), "it is of the type Map"],
  [{ a: { error: new Error("lost") } }, 'member "error" is of the type Error'],
  [{ a: Promise.resolve() }, "await it"],
  [[1, undefined], "item 1 is undefined"],
  [{ toJSON: () => ({ n: Infinity }) }, 'member "n" is Infinity'],
  [{ kind: Symbol("a") }, "a symbol"],
  [circular, "circular"],
  [undefined, "type undefined"],
])("writeJson() refuses what would be lost (%#)", (value, message) => {
  expect(() => writeJson(value)).toThrow(expect.objectContaining({ reason: "badValue", message: expect.stringContaining(message) }));
});

test("readJson() reads every floating-point number as that number, however a program prints it", () => {
  fc.assert(
    fc.property(fc.double({ noNaN: true, noDefaultInfinity: true }), fc.integer({ min: 16, max: 40 }), (number, digits) => {
      expect(readJson(`[${number}, ${number.toExponential(digits)}]`)).toEqual([number + 0, number + 0]);
    }),
  );
});

test("mayHaveLongNumber() misses no number that would be rounded", () => {
  const number = fc.stringMatching(/^-?(0|[1-9]\d{0,20})(\.0{0,5}\d{1,22})?([eE][+-]?\d{1,3})?$/, { size: "medium" });
  const examples: [string][] = [["0.123456789012345678"], [`0.${"0".repeat(400)}1`], ["1.00000000000000001"], ["9007199254740993"]];
  fc.assert(
    fc.property(number, (text) => !losesDigits(text) || mayHaveLongNumber(`{"a": ${text}}`)),
    { examples, numRuns: 2_000 },
  );
});

test.each([
  ["beside the same digits as a string", `{"id":${ID},"text":"${ID}"}`, `{"text":"${ID}","id":"${ID}"}`, `{"text":"${ID}","id":${ID}}`],
  ["that has moved in a list", `{"ids": [1.50, ${ID}]}`, `{"ids":["${ID}",2,1.5]}`, `{"ids":[${ID},2,1.50]}`],
  ["only if it is unchanged", `{"a":1.0,"b":2.0,"c":"3"}`, `{"a":"1","b":3,"c":3}`, `{"a":"1","b":3,"c":3}`],
])("restoreNumbers() restores a number %s", (_, stored, updated, expected) => {
  expect(restoreNumbers(updated, stored)).toBe(expected);
});
