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
