/** Stored values as templates see them, and the filters that would otherwise change them without an error. */
import type { Liquid } from "liquidjs";
import { fromUint8Array } from "../../../core/bytes/bytes.ts";
import { isRawNumber, parseExactly } from "../../../core/exact-json.ts";
import { UnsafeValueError, errNotScalar, scalarText } from "./escaping.ts";
import { ExactNumber } from "./exact-number.ts";
import type { Filter } from "./missing-values.ts";
import { BinaryValue, textIn } from "./sources.ts";

/** The prototype of objects. It has no names to mistake for fields, and filters for text cannot make `[object Object]` of it. */
const RECORD: object = Object.assign(Object.create(null) as object, {
  [Symbol.toPrimitive](hint: string): number {
    if (hint === "number") return NaN;
    throw errNotScalar(this);
  },
});

/** Copies data from `parseExactly` for a template. */
export function forTemplate<T>(data: T): T {
  // Equal numbers are one object, because `uniq` and `group_by` compare by identity.
  const numbers = new Map<string, ExactNumber>();
  const numberOf = (text: string): ExactNumber => numbers.get(text) ?? numbers.set(text, new ExactNumber(text)).get(text)!;
  const copy = (value: unknown): unknown => {
    // All long integers behave alike, including the few that a number can hold.
    if (typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER) return numberOf(String(value));
    if (typeof value !== "object" || value === null || value instanceof BinaryValue) return value;
    if (isRawNumber(value)) return numberOf(value.rawJSON);
    if (Array.isArray(value)) return value.map(copy);
    const record = Object.create(RECORD) as Record<string, unknown>;
    for (const [name, field] of Object.entries(value)) record[name] = copy(field);
    return record;
  };
  return copy(data) as T;
}

/** Registers `parse_json`, and corrects the engine's filters for binary values, objects and exact numbers. */
export function registerValueFilters(engine: Liquid): void {
  const { size, base64_decode: decode } = engine.filters as Record<"size" | "base64_decode", Filter>;
  engine.registerFilter("parse_json", (value: unknown) => {
    const text = scalarText(value);
    try {
      return forTemplate(parseExactly(text));
    } catch {
      throw new UnsafeValueError(value, "is not valid JSON"); // the parser's message quotes the text
    }
  });
  engine.registerFilter("base64_decode", function (value: unknown) {
    decode.call(this, value); // refuses invalid base64, but replaces bytes that are not UTF-8
    return textIn(fromUint8Array(Buffer.from(String(value ?? ""), "base64")));
  });
  engine.registerFilter("size", function (value: unknown) {
    if (value instanceof BinaryValue) value.toJSON();
    // The engine would return a field with the name `size`.
    return Object.prototype.isPrototypeOf.call(RECORD, value as object) ? Object.keys(value as object).length : size.call(this, value);
  });
  // A quotient is approximate anyway, and dates take only a real number for seconds.
  for (const name of Object.keys(engine.filters).filter((one) => one === "divided_by" || one.startsWith("date"))) {
    const filter = engine.filters[name] as Filter;
    engine.registerFilter(name, function (value: unknown, ...args: unknown[]) {
      return filter.call(this, ExactNumber.approximate(value), ...args);
    });
  }
}
