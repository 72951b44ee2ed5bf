/**
 * Parses JSON that a client sent. Nesting is limited, because schemas and encoders follow a value level by level, and a few kilobytes of
 * brackets would exhaust the stack.
 */
import { type Bytes, EMPTY, toUint8Array } from "../../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../bytes/utf8.ts";
import { errBadField } from "../../errors.ts";

/** Maximum nesting of objects and lists. */
export const NESTING_MAX = 500;

/** @param place names the text in errors @returns undefined for an empty text @throws QuorateError badField */
export function parseJson(text: Bytes, place: string): unknown {
  if (text === EMPTY) return undefined;
  const decoded = textOf(text, place);
  if (isNestedDeeper(decoded, NESTING_MAX)) throw errBadField(place, `${place}: must not be nested deeper than ${NESTING_MAX}`);
  try {
    return JSON.parse(decoded);
  } catch (error) {
    throw errBadField(place, `${place}: must be valid JSON: ${(error as Error).message}`);
  }
}

/** Whether a text is JSON that can be a part of a reply. */
export function isJson(text: string): boolean {
  if (isNestedDeeper(text, NESTING_MAX)) return false;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/**
 * Decodes UTF-8, and ignores a byte order mark. Other encodings are refused whatever the content type says, since their letters would
 * become U+FFFD without a word. Source: RFC 8259 section 8.1
 * @throws QuorateError badField
 */
export function textOf(bytes: Bytes, place: string): string {
  const text = utf8Decode(bytes);
  if (/^([^]?\0|\xff\xfe|\xfe\xff)/.test(bytes) || (text.includes("\ufffd") && !bytes.includes("\xef\xbf\xbd")))
    throw errBadField(place, `${place}: must be in UTF-8, but has another encoding`);
  return text.replace(/^\ufeff/, "");
}

const MARKS = [
  ["\xef\xbb\xbf", "utf-8"],
  ["\xff\xfe", "utf-16le"],
  ["\xfe\xff", "utf-16be"],
] as const;

/**
 * For values that are any bytes, but usually JSON: programs that save text may add a byte order mark, which JSON must not have.
 * @returns JSON in UTF-8 without a mark; anything else as it is
 */
export function withoutMark(value: Bytes): Bytes {
  const encoding = MARKS.find(([mark]) => value.startsWith(mark))?.[1];
  if (encoding === undefined) return value;
  const text = new TextDecoder(encoding).decode(toUint8Array(value));
  return isJson(text) ? utf8Encode(text) : value;
}

/** Whether a JSON text has more levels than `max`. The result for invalid JSON has no meaning. */
export function isNestedDeeper(text: string, max: number): boolean {
  if (text.length <= 2 * max) return false; // each level takes two brackets
  let depth = 0;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) at = endOfString(text, at);
    else if (code === OPEN_LIST || code === OPEN_OBJECT) {
      if (++depth > max) return true;
    } else if (code === CLOSE_LIST || code === CLOSE_OBJECT) depth--;
  }
  return false;
}

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const OPEN_LIST = 0x5b;
const CLOSE_LIST = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;

/** @param from index of the opening quote @returns the index of the closing one, or of the end of the text */
export function endOfString(text: string, from: number): number {
  for (let at = text.indexOf('"', from + 1); at >= 0; at = text.indexOf('"', at + 1)) {
    let escapes = at;
    while (text.charCodeAt(escapes - 1) === BACKSLASH) escapes--;
    if ((at - escapes) % 2 === 0) return at;
  }
  return text.length;
}
