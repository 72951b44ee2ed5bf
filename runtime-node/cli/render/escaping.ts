/**
 * Context-aware escaping for rendered files. Templates emit a placeholder for each value. Once the text is complete, each value is escaped
 * according to the file type and its position, so that it cannot inject syntax.
 */
import { JsonText } from "./json-text.ts";

/** Both are Unicode noncharacters, which do not occur in ordinary text. */
export const BEGIN = "\uFDD0";
export const END = "\uFDD1";

/** A placeholder, with the index of its value. */
export const MARK = new RegExp(`${BEGIN}(\\d+)${END}`, "g");

/** Replaces placeholders with escaped values. @throws UnsafeValueError */
export type Insert = (text: string, values: readonly unknown[]) => string;

/** A value cannot be inserted at its position without changing the meaning of the file. */
export class UnsafeValueError extends Error {
  readonly value: unknown;
  /** The number of its placeholder. */
  index: number | undefined;

  /** @param why follows the name of the value in the message */
  constructor(value: unknown, why: string) {
    super(why);
    this.value = value;
  }
}

/** Writes the value of one placeholder. @throws UnsafeValueError with the index */
export function writeAt(values: readonly unknown[], index: number, write: (value: unknown) => string): string {
  try {
    return write(values[index]);
  } catch (error) {
    if (error instanceof UnsafeValueError) error.index = index;
    throw error;
  }
}

/** Writes the values of all placeholders in the same way. @throws UnsafeValueError with the index */
export function replaceMarks(text: string, values: readonly unknown[], write: (value: unknown) => string): string {
  return text.replaceAll(MARK, (_, index: string) => writeAt(values, Number(index), write));
}

/** The error for a list or an object where text is needed. */
export function errNotScalar(value: unknown): UnsafeValueError {
  return new UnsafeValueError(value, "is a list or an object: write its parts, or use the filter json");
}

/** Returns the text of a value. @throws UnsafeValueError for lists and objects */
export function scalarText(value: unknown): string {
  if (typeof value !== "object" || value instanceof JsonText) return String(value);
  // Large numbers are objects too, and serialise with their original digits.
  const json = JSON.stringify(value);
  if (/^[[{]/.test(json)) throw errNotScalar(value);
  return json;
}

/** Characters that are safe in every file type, or a bracketed IPv6 address. */
const PLAIN = /^([\p{L}\p{N}_.:/@%+,=-]+|\[[\da-f:.]+\](:\d+)?)$/iu;

/** Inserts a value where no escaping is possible. @param where continues "has characters that …" @throws UnsafeValueError */
export function plainOnly(value: unknown, where: string): string {
  const text = scalarText(value);
  if (PLAIN.test(text)) return text;
  throw new UnsafeValueError(value, text === "" ? "is empty, which needs quotes around it" : `has characters that ${where}`);
}

/** For plain text: only line breaks and other control characters are refused. */
export const intoText: Insert = (text, values) =>
  replaceMarks(text, values, (value) => {
    const written = scalarText(value);
    // oxlint-disable-next-line no-control-regex
    if (/[\0-\x08\x0a-\x1f\x7f]/.test(written)) throw new UnsafeValueError(value, "has a line break or another control character");
    return written;
  });
