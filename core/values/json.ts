/** Converts between JSON and the values of a program, without changing them. To pass JSON on, see core/exact-json.ts. */
import { errBadValue, isReason } from "../errors.ts";
import { quoteLongNumbers } from "./numbers.ts";

/** Deeper values, and circular ones, are left to the replacer. */
const PLAIN_DEPTH_MAX = 64;

/** Like `JSON.parse`, but a number that would be rounded becomes a string. @throws SyntaxError */
export function readJson(json: string): unknown {
  const value: unknown = JSON.parse(json);
  const quoted = quoteLongNumbers(json);
  return quoted === json ? value : JSON.parse(quoted);
}

/**
 * Like `JSON.stringify`, but refuses what that would replace by `null` or `{}`. It still calls `toJSON`, writes the fields of an instance,
 * and omits methods and members that are undefined.
 * @throws QuorateError `badValue`
 */
export function writeJson(value: unknown): string {
  let written: string | undefined;
  try {
    // A replacer makes it several times slower.
    written = isPlain(value, PLAIN_DEPTH_MAX) ? JSON.stringify(value) : JSON.stringify(value, checkPart);
  } catch (error) {
    if (isReason(error, "badValue")) throw error;
    throw errBadValue(`the value cannot be written as JSON: ${(error as Error).message}`, error);
  }
  if (written === undefined) throw errBadValue(`a value of type ${typeof value} cannot be written as JSON`);
  return written;
}

/** Whether a value consists of the types of JSON alone, apart from members that are undefined. */
function isPlain(value: unknown, levels: number): boolean {
  if (typeof value === "number") return Number.isFinite(value);
  if (typeof value !== "object") return typeof value === "string" || typeof value === "boolean";
  if (value === null) return true;
  if (levels === 0 || "toJSON" in value) return false;
  if (Array.isArray(value)) {
    for (const item of value) if (!isPlain(item, levels - 1)) return false;
    return true;
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return false;
  for (const name in value) {
    const member = (value as Record<string, unknown>)[name];
    if (member !== undefined && !isPlain(member, levels - 1)) return false;
  }
  return true;
}

/** A replacer. @param part the result of `toJSON`, if there is one */
function checkPart(this: Readonly<Record<string, unknown>>, name: string, part: unknown): unknown {
  // oxlint-disable-next-line no-restricted-globals -- it tests a type, and reads no clock
  const isInvalidDate = part === null && this[name] instanceof Date;
  const problem = isInvalidDate ? "an invalid Date: write null" : whyNotJson(part, Array.isArray(this));
  if (problem === undefined) return part;
  const what = name === "" ? "it" : `its ${Array.isArray(this) ? `item ${name}` : `member ${JSON.stringify(name)}`}`;
  throw errBadValue(`the value cannot be written as JSON, because ${what} is ${problem}`);
}

/** @returns what it is, and what to do; undefined if JSON can hold it, or omits it without loss */
function whyNotJson(part: unknown, isItem: boolean): string | undefined {
  if (typeof part === "number") return Number.isFinite(part) ? undefined : `${part}: write null or a string`;
  if (typeof part === "symbol") return "a symbol: write a string";
  if (part === undefined || typeof part === "function") return isItem ? `${part ? "a function" : "undefined"}: write null` : undefined;
  if (typeof part !== "object" || part === null) return undefined;
  const type = Object.prototype.toString.call(part).slice("[object ".length, -1);
  if (type === "Promise") return "a promise: await it";
  if (type === "Object" || type === "Array") return undefined;
  // Built-in types keep their content out of their fields. A class that only sets `Symbol.toStringTag` does not.
  const hasFields = type !== "Error" && !ArrayBuffer.isView(part) && Object.keys(part).length > 0;
  return hasFields ? undefined : `of the type ${type}: convert it to a plain object, an array or a string`;
}
