import fc from "fast-check";
import { expect, test } from "vitest";
import { unsliced } from "../flow/steps.ts";
import { stringify } from "./dense-values.ts";
import { outlineOf, withParts, withScalars } from "./shallow-json.ts";

function shallow(text: string): Record<string, unknown> {
  const outline = unsliced(outlineOf(text, ["tags"]));
  return unsliced(withParts(JSON.parse(outline.text) as object, outline.parts, ["tags"]));
}

test("an object is serialized as it was parsed, on one line", () => {
  const names = fc.oneof(fc.string(), fc.constantFrom("tags", "__proto__"));
  fc.assert(
    fc.property(fc.dictionary(names, fc.jsonValue()), fc.constantFrom(0, 2), (object, indent) => {
      const text = JSON.stringify(object, null, indent);
      const parsed = shallow(text);
      expect(stringify(parsed)).not.toContain("\n");
      expect([JSON.stringify(JSON.parse(stringify(parsed))), JSON.stringify(parsed)]).toEqual(Array(2).fill(JSON.stringify(object)));
    }),
  );
});

test("only the members that are kept can be read, however their names are written", () => {
  const parsed = shallow('{"t\\u0061gs":[1],"a":[2],"a":{"tags":[3]},"b":"]"}');
  expect([parsed, stringify(parsed)]).toEqual([{ tags: [1], a: {}, b: "]" }, '{"tags":[1],"a":{"tags":[3]},"b":"]"}']);
});

test("the scalars of an unparsed object can be read", () => {
  const { meta } = shallow('{"meta":{"a":{"b":1},"toJSON":"c"}}');
  expect(unsliced(withScalars(meta as Record<string, unknown>))["toJSON"]).toBe("c");
});
