import { expect, test } from "vitest";
import { withSchemaCheck } from "./schema-checks.ts";

// @cfworker/json-schema 4.6 refuses these, so updating it would make writes fail under schemas that are already stored.
test.each([
  ["time", "09:00:00"],
  ["date-time", "2027-01-01T09:00:00+0100"],
  ["duration", "PT0.5S"],
  ["hostname", "db.example.com."],
])("the format %s accepts %s, as in earlier releases", async (format, value) => {
  const schema = { properties: { setting: { type: "string", format } } };
  expect(await withSchemaCheck(undefined, (check) => check(schema, "setting", value))).toBeNull();
});

test.each([
  ["colur", "red", "the schema does not allow this setting: use one of color, db, or add it to the schema"],
  ["db", { höst: "a" }, "the schema does not allow the field höst: correct its name, or remove it"],
])("a misspelt name in %s is explained", async (key, value, problem) => {
  const db = { properties: { host: {} }, additionalProperties: false };
  const schema = { properties: { color: {}, db, retired: false }, additionalProperties: false };
  expect(await withSchemaCheck(undefined, (check) => check(schema, key, value))).toBe(problem);
});
