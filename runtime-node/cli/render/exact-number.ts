/** A stored number that JavaScript would write differently, such as `1.50` or an ID of 18 digits. */
import { toValue } from "liquidjs";
import { parseExactly } from "../../../core/exact-json.ts";
import { TemplateError } from "./template-errors.ts";

const INTEGER = /^-?\d+$/;

/**
 * Templates compare and calculate with its value, and write its digits. It is no `Drop`, because filters for text would then use `valueOf`.
 * The comparisons are Liquid's interface `Comparable`.
 */
export class ExactNumber {
  readonly #text: string;
  readonly #nearest: number;
  /** Whether it is an integer that a number cannot tell from its neighbours. */
  readonly #isLong: boolean;

  /** @param text a number in JSON */
  constructor(text: string) {
    this.#text = text;
    this.#nearest = Number(text);
    this.#isLong = INTEGER.test(text) && !Number.isSafeInteger(this.#nearest);
  }

  /** The nearest number for an `ExactNumber`, and any other value as it is. */
  static approximate(value: unknown): unknown {
    return value instanceof ExactNumber ? value.#nearest : value;
  }

  /** A long integer also equals the string of its digits, because Liquid rounds a literal without quotes. */
  equals(other: unknown): boolean {
    if (typeof other === "string") return this.#isLong && other === this.#text;
    return (typeof other === "number" || other instanceof ExactNumber) && this.#compare(other) === 0;
  }

  gt(other: unknown): boolean {
    return this.#compare(other) > 0;
  }

  geq(other: unknown): boolean {
    return this.#compare(other) >= 0;
  }

  lt(other: unknown): boolean {
    return this.#compare(other) < 0;
  }

  leq(other: unknown): boolean {
    return this.#compare(other) <= 0;
  }

  /** @throws TemplateError if digits would be lost */
  valueOf(): number {
    if (this.#isLong && String(this.#nearest) !== this.#text)
      throw new TemplateError(
        "this would round a long integer: do not calculate with it, and put quotes around one that it is compared with",
      );
    return this.#nearest;
  }

  toString(): string {
    return this.#text;
  }

  toJSON(): unknown {
    return parseExactly(this.#text);
  }

  /** @returns NaN if the other value is no number */
  #compare(other: unknown): number {
    const value: unknown = toValue(other);
    const difference = this.#nearest - Number(ExactNumber.approximate(value));
    if (difference !== 0) return difference;
    const areIntegers = this.#isLong && typeof value !== "number" && INTEGER.test(String(value));
    return areIntegers ? Number(BigInt(this.#text) - BigInt(String(value))) : this.valueOf() - Number(value);
  }
}
