import { expect, test } from "vitest";
import { unsliced } from "../../flow/steps.ts";
import { jsonSchemaOf } from "./json-schema.ts";

const stored = (schema: unknown): object => unsliced(jsonSchemaOf(schema));

test.each([
  [{ type: "int" }, "#/properties/a/type must be"],
  [{ type: [] }, "#/properties/a/type must be"],
  ["integer", '#/properties/a must be a schema, such as {"type":"integer"}'],
  [{ properties: [{}] }, "#/properties/a/properties must be an object"],
  [{ items: [{}] }, "prefixItems"],
  [{ anyOf: [] }, "#/properties/a/anyOf must be a list"],
  [{ anyOf: [{ minimum: "1" }] }, "#/properties/a/anyOf/0/minimum must be a number"],
  [{ exclusiveMinimum: true }, "must be a number"],
  [{ multipleOf: 0 }, "above 0"],
  [{ maxLength: -1 }, "whole number"],
  [{ required: true }, "list of names"],
  [{ enum: "a" }, "must be a list"],
  [{ pattern: "^(db" }, "#/properties/a/pattern must be a regular expression"],
  [{ pattern: "a".repeat(10_001) }, "10000 characters"],
  [{ patternProperties: { "\\_": {} } }, "regular expression"],
  [{ $ref: "#/$defs/prot" }, '#/properties/a/$ref refers to "#/$defs/prot", which is not in this schema'],
  [{ $ref: "#/properties/a/examples/0", examples: [{}] }, "which is not in this schema"],
  [{ $ref: "#/constructor" }, "which is not in this schema"],
  [{ $ref: "https://example.com/port.json" }, "which is not in this schema"],
  [{ $ref: "#/properties/a/x", x: { type: "int" } }, "type must be"],
  [{ allOf: [{ $ref: "#/properties/a" }] }, "leads back to itself"],
  [{ $dynamicRef: "#a" }, "use $ref"],
  [{ $schema: "https://example.com/dialect" }, "2020-12"],
  [{ $defs: { b: { $id: "b" }, c: { $id: "b" } } }, "same identifier"],
])("the property %j is refused", (a, message) => {
  expect(() => stored({ properties: { a } })).toThrow(message);
});

test("a schema with too many values is refused", () => {
  expect(() => stored({ properties: { a: { enum: Array(20_000).fill(0) } } })).toThrow("at most 20000 JSON values");
  expect(() => stored({ properties: { a: { description: '", '.repeat(20_000) } } })).not.toThrow();
});

test.each([
  [{ $ref: "#/$defs/all", $defs: { all: { required: ["a"] } } }, '"required" cannot be enforced'],
  [{ allOf: [{ minProperties: 2 }] }, '"minProperties" cannot be enforced'],
  [{ if: { properties: { tls: { const: true } } }, else: { properties: { port: { const: 80 } } } }, '"if" cannot be enforced'],
  [{ oneOf: [{ properties: { a: false } }, { properties: { b: false } }] }, '"oneOf" cannot be enforced'],
  [{ type: "array", properties: {} }, 'must have the type "object"'],
])("the rule %j for the whole configuration is refused", (schema, message) => {
  expect(() => stored(schema)).toThrow(message);
});

test.each([
  { $ref: "#/$defs/all", $defs: { all: { type: "object", properties: { db: { required: ["host"] } } } } },
  { type: "object", properties: { port: { type: "number" } }, required: [] },
  { properties: { type: true, pattern: { default: { type: "int" }, "x-note": { type: "int" } }, child: { $ref: "#" } } },
  {
    properties: { a: { $ref: "#/definitions/a~1b%20c" } },
    definitions: { "a/b c": {} },
    $schema: "http://json-schema.org/draft-07/schema#",
  },
  { properties: { a: { $id: "Tree", items: { $ref: "Tree" } }, b: { $ref: "#port" }, c: { $anchor: "port" } } },
])("the schema %j is stored as it is", (schema) => {
  expect(stored(schema)).toEqual(schema);
});
