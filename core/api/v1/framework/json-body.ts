/** Parses JSON that a client sent, in UTF-8 and with limited nesting. */
import { type Bytes, EMPTY, toUint8Array } from "../../../bytes/bytes.ts";
import { utf8Encode } from "../../../bytes/utf8.ts";
import { type QuorateError, errBadField } from "../../../errors.ts";
import { NESTING_MAX, isNestedDeeper } from "../../../json-text.ts";
import { type Steps, unsliced } from "../../../flow/steps.ts";
import { STEP_CHARS, syntaxErrorOf, shapeOf } from "../../../json/dense-json.ts";
import { type UserMembers, hasNumbersToKeep, parseUserJson } from "../../../json/user-json.ts";
import { plainTextOf } from "../../../values/text.ts";

const errTooDeep = (field: string): QuorateError => errBadField(field, `${field}: must not be nested deeper than ${NESTING_MAX}`);
const errInvalid = (field: string, why: string): QuorateError => errBadField(field, `${field}: must be valid JSON: ${why}`);

/** @param field names the input in errors @returns undefined for empty input @throws QuorateError badField */
export function parseJson(text: Bytes, field: string, members: UserMembers = []): unknown {
  if (text === EMPTY) return undefined;
  const decoded = requireUtf8(text, field);
  if (isNestedDeeper(decoded, NESTING_MAX)) throw errTooDeep(field);
  return parsed(decoded, field, members);
}

/** Like `parseJson`, but incremental, for large input. */
export function* parseJsonInSteps(text: Bytes, field: string, members: UserMembers = []): Steps<unknown> {
  const decoded = requireUtf8(text, field);
  const shape = yield* shapeOf(decoded, NESTING_MAX);
  if (shape.depth > NESTING_MAX) throw errTooDeep(field);
  if (!shape.isDense) return parsed(decoded, field, members);
  const syntaxError = yield* syntaxErrorOf(decoded);
  if (syntaxError !== undefined) throw errInvalid(field, syntaxError);
  return yield* parseUserJson(decoded, members, shape.long);
}

/** Whether a text has so many entries that parsing it is slow and takes much memory. */
export function* isDense(text: Bytes): Steps<boolean> {
  return text.length > STEP_CHARS && (yield* shapeOf(text, NESTING_MAX)).isDense;
}

function parsed(text: string, field: string, members: UserMembers): unknown {
  try {
    return hasNumbersToKeep(text, members) ? unsliced(parseUserJson(text, members)) : JSON.parse(text);
  } catch (error) {
    throw errInvalid(field, (error as Error).message);
  }
}

/** Whether a text is JSON that can be embedded in a reply. */
export function* isJson(text: string): Steps<boolean> {
  const shape = text.length > STEP_CHARS ? yield* shapeOf(text, NESTING_MAX) : undefined;
  if (shape === undefined ? isNestedDeeper(text, NESTING_MAX) : shape.depth > NESTING_MAX) return false;
  if (shape?.isDense === true) return (yield* syntaxErrorOf(text)) === undefined;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/**
 * Decodes UTF-8, ignoring a byte order mark. Other encodings are refused whatever the content type, because their characters would silently
 * become U+FFFD. Source: RFC 8259 section 8.1
 * @throws QuorateError badField
 */
export function requireUtf8(bytes: Bytes, field: string): string {
  const text = plainTextOf(bytes);
  if (text === undefined || /^[^]?\0/.test(bytes)) throw errBadField(field, `${field}: must be in UTF-8, but has another encoding`);
  return text.replace(/^\ufeff/, "");
}

const MARKS = [
  ["\xef\xbb\xbf", "utf-8"],
  ["\xff\xfe", "utf-16le"],
  ["\xfe\xff", "utf-16be"],
] as const;

/**
 * Strips a byte order mark, which editors may add but JSON forbids, from a value that can be any bytes.
 * @returns JSON as UTF-8 without a mark; any other value unchanged
 */
export function* withoutMark(value: Bytes): Steps<Bytes> {
  const encoding = MARKS.find(([mark]) => value.startsWith(mark))?.[1];
  if (encoding === undefined) return value;
  let text: string;
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(toUint8Array(value));
  } catch {
    return value;
  }
  return (yield* isJson(text)) ? utf8Encode(text) : value;
}
