import { expect, test } from "vitest";
import { typeChanges } from "./type-changes.ts";
import { asYaml, jsonOf } from "./yaml-conversion.ts";

test("merge keys in a configuration value are applied", async () => {
  expect(await jsonOf("a: &a {p: 1, q: 1}\nb: {<<: *a, q: 2}")).toBe('{"a":{"p":1,"q":1},"b":{"p":1,"q":2}}');
});

test("a JSON key << is unchanged after editing as YAML", async () => {
  const json = '{"<<":{"a":1}}';
  expect(await jsonOf(await asYaml(json))).toBe(json);
});

test("numbers keep their text when a value is edited as YAML", async () => {
  const json = '{"1.10":[1.10,1e3,-0,912345678901234567,0.12345678901234567891,1.5,"1.10"]}';
  expect(await jsonOf(await asYaml(json))).toBe(json);
  expect(await jsonOf("1.10: a")).toBe('{"1.10":"a"}');
});

test.each(["", "# nothing", "a: {b:4}", "a:", "- 1\n-"])("a missing value in %j is refused", async (text) => {
  await expect(jsonOf(text)).rejects.toThrow("a value is missing");
});

test.each([
  ["1: x\n'1': y", "unique"],
  ["a: 1\n---\na: 2", "Line 2: a value is one document"],
])("nothing of %j is dropped", async (text, message) => {
  await expect(jsonOf(text)).rejects.toThrow(message);
});

test("null and an empty string can be written", async () => {
  expect(await jsonOf('a: null\nb: ~\nc: ""')).toBe('{"a":null,"b":null,"c":""}');
});

test.each(["1.10", "+4930123456", "0644", ".inf"])("the YAML number %s is refused with its line", async (number) => {
  await expect(jsonOf(`a: 1\nb: ${number}`)).rejects.toThrow("Line 2: this number would not keep its text");
});

test.each(['{"a": 4O}', '{"a": tru}', '{"a": 4\n"b": 5}', '{"a": 4, "b": }', "[80, 44O]", "// limits\n{a: 1}"])(
  "a typing error in the JSON %j is not read as YAML",
  async (text) => {
    await expect(jsonOf(text)).rejects.toThrow("Invalid JSON in line");
  },
);

test("keys that are numbers keep their order when a value is edited as YAML", async () => {
  const json = '{"default":"x","20":{"2":1,"1":"2"},"10":"a"}';
  expect(await jsonOf(await asYaml(json))).toBe(json);
  expect(await jsonOf("b: 1\n2: 2\n1: 3")).toBe('{"b":1,"2":2,"1":3}');
});

test.each(["!!binary aGk=", "!env HOME", "!!set {x}", "!!timestamp 2001-01-01"])(
  "the tag in %s is refused with its line",
  async (value) => {
    await expect(jsonOf(`a: !!str 1\nb: ${value}`)).rejects.toThrow("Line 2: JSON has no type");
  },
);

test("a nested slip is a change of type, unlike a new or a removed field", async () => {
  const edited = await jsonOf("db:\n  port:5433\nhosts:\n  - 1\nadded: 1");
  expect(typeChanges('{"db":{"port":5432},"hosts":["a","b"],"removed":1}', edited)).toEqual([
    "an object with a string at db",
    "a string with a number at hosts.0",
  ]);
});
