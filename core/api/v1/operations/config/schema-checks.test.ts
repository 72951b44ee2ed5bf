import { expect, test } from "vitest";
import * as z from "zod";
import { unsliced } from "../../../../flow/steps.ts";
import { jsonSchemaOf } from "../../../../recipes/config/json-schema.ts";
import { withSchemaCheck } from "./schema-checks.ts";

const problemWith = (schema: object, value: unknown): Promise<string | null> =>
  withSchemaCheck(undefined, (check) => check(schema, "setting", value));

test.each([
  [{ format: "time" }, "09:00:00"],
  [{ format: "hostname" }, "db.example.com."],
  [{ format: "url" }, "http://localhost:3000"],
  [z.toJSONSchema(z.url()), "https://example.com/ü?ids[]={id}"],
  [z.toJSONSchema(z.iso.duration()), "PT1H0.5S"],
  [{ multipleOf: 0.01 }, -19.99],
  [{ multipleOf: 0.01 }, 123_456_789_012.34],
  [{ properties: { constructor: { type: "string" } } }, {}],
])("%j accepts %j", async (setting, value) => {
  expect(await problemWith({ properties: { setting } }, value)).toBeNull();
});

test.each([
  [z.toJSONSchema(z.url()), "db-1.example.com", "uri"],
  [{ format: "email" }, "ann", "email"],
  [{ format: "hostname" }, "https://db-1", "hostname"],
  [{ format: "time" }, "9am", "time"],
  [{ format: "duration" }, "5m", "duration"],
  [{ multipleOf: 1e-8 }, 1.5e-8, "not a multiple"],
  [{ required: ["toString"] }, {}, "required"],
  [{ const: [] }, {}, "must be []"],
  [{ $ref: "#/$defs/a%20color" }, "pink", 'must be one of ["red","blue"]'],
])("%j refuses %j", async (setting, value, problem) => {
  expect(await problemWith({ properties: { setting }, $defs: { "a color": { enum: ["red", "blue"] } } }, value)).toContain(problem);
});

test("the result of z.toJSONSchema is converted again, unless the caller has adapted it", async () => {
  const Settings = z.object({ setting: z.stringbool().optional(), other: z.number().default(1) });
  const schema = unsliced(jsonSchemaOf(z.toJSONSchema(Settings)));
  expect([await problemWith(schema, "yes"), await problemWith(schema, true)]).toEqual([null, expect.stringContaining("string")]);
  expect(schema).toHaveProperty("additionalProperties", false);
  const adapted = Object.assign(z.toJSONSchema(Settings.partial()), { properties: { setting: { const: 1 } } });
  expect(await problemWith(unsliced(jsonSchemaOf(adapted)), "yes")).toBe("must be 1");
});

test.each([
  { required: ["other"], properties: { setting: { items: { type: "integer" } } } },
  { $schema: "http://json-schema.org/draft-06/schema#", properties: { setting: { items: [{ type: "integer" }] } } },
  { properties: { setting: { $schema: "http://json-schema.org/draft-07/schema#", prefixItems: [{ type: "integer" }] } } },
  { properties: { setting: { items: { type: "integer" } }, a: "integer", b: { pattern: "(" }, c: { $ref: "#/nowhere" }, d: null } },
])("the schema %j, which 0.10 may have stored, still applies", async (schema) => {
  expect([await problemWith(schema, [1]), await problemWith(schema, ["a"])]).toEqual([null, expect.stringContaining("integer")]);
});

test.each([{ $ref: "#/properties/setting" }, { $ref: "#/nowhere" }, { pattern: "(" }])(
  "the property %j, which 0.10 may have stored, refuses a value with a reason",
  async (setting) => {
    await expect(problemWith({ properties: { setting } }, "a")).rejects.toThrow("the schema cannot be applied: ");
  },
);

test.each<[string, z.ZodType, unknown[], unknown[]]>([
  ["a default", z.object({ host: z.string(), port: z.number().default(1) }), [{ host: "a" }], [{ port: 1 }]],
  ["stringbool", z.stringbool(), ["yes"], [true]],
  ["a transform", z.string().transform((text) => text.split(",")), ["a,b"], [["a"]]],
  ["coerce", z.coerce.number().min(1), ["5", 5], []],
  ["a bigint", z.coerce.bigint(), ["912345678901234567"], []],
  ["an optional coerce", z.coerce.string().optional().describe("ID"), [5], []],
  ["catch", z.number().catch(1), ["a"], []],
  ["preprocess", z.preprocess((value) => String(value), z.string()), [1], []],
  ["trim", z.string().trim().max(1), [" a "], [1]],
  ["a pattern with flags", z.string().regex(/^a$/i), ["A"], [1]],
  ["a pattern", z.string().regex(/^a$/), ["a"], ["A"]],
  ["a URL", z.url(), ["https://example.com/ü"], [1]],
  ["an email address", z.email(), ["a@example.com"], ["a"]],
  ["a local time", z.iso.datetime({ local: true }), ["2027-01-01T09:00"], ["today"]],
])("the store accepts what a Zod object with %s accepts", async (_, setting, valid, invalid) => {
  const Settings = z.object({ setting, other: z.string() });
  for (const given of [Settings, Settings.meta({ id: "Settings" })]) {
    const schema = unsliced(jsonSchemaOf(given));
    for (const value of valid) expect([setting.safeParse(value).success, await problemWith(schema, value)]).toEqual([true, null]);
    for (const value of invalid) expect(await problemWith(schema, value)).not.toBeNull();
  }
});

test.each([
  ["colur", "red", "the schema does not allow this setting: use one of color, db, or add it to the schema"],
  ["db", { höst: "a" }, "the schema does not allow the field höst: correct its name, or remove it"],
])("a misspelt name in %s is explained", async (key, value, problem) => {
  const db = { properties: { host: {} }, additionalProperties: false };
  const schema = { properties: { color: {}, db, retired: false }, additionalProperties: false };
  expect(await withSchemaCheck(undefined, (check) => check(schema, key, value))).toBe(problem);
});
