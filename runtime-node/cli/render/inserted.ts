/**
 * Values in the text of a file that is being rendered. Templates write a mark for each value. When the whole text is there, the file's kind
 * decides how the value is written at that place, so that it stays data whatever it contains.
 */

/** Both are "noncharacters" of Unicode, which no text for people or programs has. */
export const BEGIN = "\uFDD0";
export const END = "\uFDD1";

/** A mark, with the number of its value. */
export const MARK = new RegExp(`${BEGIN}(\\d+)${END}`, "g");

/** Writes values in the place of their marks. @throws Refusal */
export type Insert = (text: string, values: readonly unknown[]) => string;

/** A value cannot be written at its place without changing the meaning of the file. */
export class Refusal extends Error {
  readonly value: unknown;

  /** @param why continues the name of the value */
  constructor(value: unknown, why: string) {
    super(why);
    this.value = value;
  }
}

/** Returns the text of a value. @throws Refusal for lists and objects */
export function textOf(value: unknown): string {
  if (typeof value !== "object") return String(value);
  // Long numbers are objects too, which JSON writes as they were published.
  const json = JSON.stringify(value);
  if (/^[[{]/.test(json)) throw new Refusal(value, "is a list or an object: write its parts, or use the filter json");
  return json;
}

/** Characters that are ordinary ones in files of every kind, and an IPv6 address as it stands in URLs. */
const PLAIN = /^([\p{L}\p{N}_.:/@%+,=-]+|\[[\da-f:.]+\](:\d+)?)$/iu;

/** Writes a value where only ordinary characters are safe. @param where continues "has characters that …" @throws Refusal */
export function plainOnly(value: unknown, where: string): string {
  const text = textOf(value);
  if (PLAIN.test(text)) return text;
  throw new Refusal(value, text === "" ? "is empty, which needs quotes around it" : `has characters that ${where}`);
}

/** For text without rules: only line breaks and other control characters are refused. */
export const intoText: Insert = (text, values) =>
  text.replaceAll(MARK, (_, number: string) => {
    const value = values[Number(number)];
    const written = textOf(value);
    // oxlint-disable-next-line no-control-regex
    if (/[\0-\x08\x0a-\x1f\x7f]/.test(written)) throw new Refusal(value, "has a line break or another control character");
    return written;
  });
