import { expect, test } from "vitest";
import * as z from "zod";
import { FIELD_MESSAGES, badField } from "./field-messages.ts";
import { bytesField, valueField } from "./wire.ts";

const schema = z.strictObject({
  count: z.int().min(1).max(5).optional(),
  name: z.string().min(1).max(3).optional(),
  kind: z.enum(["a", "b", "c"]).optional(),
  key: bytesField.optional(),
  value: valueField.optional(),
  items: z
    .array(z.strictObject({ id: z.string() }))
    .max(2)
    .optional(),
  one: z.discriminatedUnion("op", [z.object({ op: z.literal("get") }), z.object({ op: z.literal("put") })]).optional(),
  custom: z.string().startsWith("/", "must start with a slash").optional(),
});

test.each([
  [[], "body: must be an object"],
  [{ colour: "red" }, 'body: must not contain "colour"'],
  [{ count: "x" }, "count: must be a number"],
  [{ count: 1.5 }, "count: must be a whole number"],
  [{ count: 0 }, "count: must be at least 1"],
  [{ count: 6 }, "count: must be at most 5"],
  [{ name: "" }, "name: must not be empty"],
  [{ name: "long" }, "name: must have at most 3 characters"],
  [{ kind: "d" }, 'kind: must be "a", "b" or "c"'],
  [{ key: 5 }, "key: must be a string or an object"],
  [{ key: { base64: "?" } }, "key.base64: must be standard base64 with padding"],
  [{ key: {} }, "key: base64 is required"],
  [{ value: { json: [Infinity] } }, "value.json: must be JSON, with numbers below 1e308"],
  [{ value: { text: "a" } }, "value: base64 is required"],
  [{ value: {} }, "value: base64 is required"],
  [{ items: [{}] }, "items.0.id: is required"],
  [{ items: [{ id: "a" }, { id: "b" }, { id: "c" }] }, "items: must have at most 2 items"],
  [{ one: { op: "move" } }, 'one.op: must be "get" or "put"'],
  [{ custom: "a" }, "custom: must start with a slash"],
])("%j", (value, message) => {
  const result = schema.safeParse(value, FIELD_MESSAGES);
  expect(badField(result.error!, "body").message).toBe(message);
});
