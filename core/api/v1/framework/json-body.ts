/** Parses JSON that a client sent, in UTF-8 and with limited nesting. */
import { type Bytes, EMPTY, toUint8Array } from "../../../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../../bytes/utf8.ts";
import { type QuorateError, errBadField } from "../../../errors.ts";
import { NESTING_MAX, isNestedDeeper } from "../../../json-text.ts";
import type { Steps } from "../../../flow/steps.ts";
import { STEP_CHARS, faultOf, parseInRuns, shapeOf } from "../../../json/dense-json.ts";

const errTooDeep = (place: string): QuorateError => errBadField(place, `${place}: must not be nested deeper than ${NESTING_MAX}`);
const errInvalid = (place: string, why: string): QuorateError => errBadField(place, `${place}: must be valid JSON: ${why}`);

/** @param place names the text in errors @returns undefined for an empty text @throws QuorateError badField */
export function parseJson(text: Bytes, place: string): unknown {
  if (text === EMPTY) return undefined;
  const decoded = textOf(text, place);
  if (isNestedDeeper(decoded, NESTING_MAX)) throw errTooDeep(place);
  return parsed(decoded, place);
}

/** The same in steps, for a long text. */
export function* parseJsonInSteps(text: Bytes, place: string): Steps<unknown> {
  const decoded = textOf(text, place);
  const shape = yield* shapeOf(decoded, NESTING_MAX);
  if (shape.depth > NESTING_MAX) throw errTooDeep(place);
  if (!shape.isDense) return parsed(decoded, place);
  const fault = yield* faultOf(decoded);
  if (fault !== undefined) throw errInvalid(place, fault);
  return yield* parseInRuns(decoded, shape.long);
}

/** Whether a text has so many entries that it takes long to parse, and much memory. */
export function* isDense(text: Bytes): Steps<boolean> {
  return text.length > STEP_CHARS && (yield* shapeOf(text, NESTING_MAX)).isDense;
}

function parsed(text: string, place: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw errInvalid(place, (error as Error).message);
  }
}

/** Whether a text is JSON that can be a part of a reply. */
export function* isJson(text: string): Steps<boolean> {
  const shape = text.length > STEP_CHARS ? yield* shapeOf(text, NESTING_MAX) : undefined;
  if (shape === undefined ? isNestedDeeper(text, NESTING_MAX) : shape.depth > NESTING_MAX) return false;
  if (shape?.isDense === true) return (yield* faultOf(text)) === undefined;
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
export function* withoutMark(value: Bytes): Steps<Bytes> {
  const encoding = MARKS.find(([mark]) => value.startsWith(mark))?.[1];
  if (encoding === undefined) return value;
  const text = new TextDecoder(encoding).decode(toUint8Array(value));
  return (yield* isJson(text)) ? utf8Encode(text) : value;
}
