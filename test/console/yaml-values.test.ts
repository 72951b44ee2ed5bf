import { expect, test } from "vitest";
import { asYaml, jsonOf } from "../../console/parts/recipes/yaml-conversion.ts";

test("merge keys in a configuration value are applied", async () => {
  expect(await jsonOf("a: &a {p: 1, q: 1}\nb: {<<: *a, q: 2}")).toBe('{"a":{"p":1,"q":1},"b":{"p":1,"q":2}}');
});

test("a JSON key << is unchanged after editing as YAML", async () => {
  const json = '{"<<":{"a":1}}';
  expect(await jsonOf(await asYaml(json))).toBe(json);
});
