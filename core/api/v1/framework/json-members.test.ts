import { expect, test } from "vitest";
import { unsliced } from "../../../flow/steps.ts";
import { membersOf } from "./json-members.ts";

const membersIn = (text: string) => [...unsliced(membersOf(text))];

test("values lose their white space and needless escapes, and nothing else", () => {
  expect(membersIn('\r\n{ "a" : [ 1.10 , {"2": 12345678901234567890, "1": -0} ],\t"\\u00e9" : "\\u00e9 \\/ \\n" }\n')).toEqual([
    ["a", '[1.10,{"2":12345678901234567890,"1":-0}]'],
    ["é", '"é / \\n"'],
  ]);
});

test("JSON punctuation inside a string is ignored", () => {
  const object = { '{",:': '}\\", :', "\\": ["]", { "": "\\" }], "": null, empty: {} };
  const expected = Object.entries(object).map(([name, value]) => [name, JSON.stringify(value)]);
  expect(membersIn(JSON.stringify(object, null, 2))).toEqual(expected);
});

test("the last duplicate name wins, and an object may be empty", () => {
  expect([membersIn('{"a":1,"__proto__":2,"\\u0061":3}').join(), membersIn(" { } ")]).toEqual(["a,3,__proto__,2", []]);
});

test("a long text takes many steps", () => {
  expect([...membersOf(`{"a":[${"1,".repeat(50_000)}1]}`)].length).toBeGreaterThan(20);
});
