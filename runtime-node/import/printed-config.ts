/** The forms in which `quorate config get` prints values, and how they are read back. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { parseExactly } from "../../core/exact-json.ts";
import { parseConfigValue } from "../../core/recipes/config/values.ts";
import { plainTextOf } from "../../core/values/text.ts";
import { jsonOfText } from "./typed-text.ts";

type Values = ReadonlyMap<string, Bytes>;

/** Precedes lines that would have other values as a `.env` file. */
export const AS_STORED = "# quorate config get: the values are as stored, and the rules of .env do not apply";

const ENV_NAME = /^[\w.-]+$/;
/** A string without escapes, or text without quotes, comments and spaces around it. */
const ENV_VALUE = /^("[ !#-[\]-\uffff]*"|(?![\s"'`])[^#]*(?<!\s))$/;
const NOT_IN_A_LINE = /[\0\n\r\u2028\u2029]/;

/** A line `KEY=VALUE` for each value. Only a key or value that does not fit into such a line is changed, to JSON. */
export function printedLines(values: Values): Bytes {
  let isEnv = true;
  const lines = [...values].map(([key, stored]) => {
    const text = plainTextOf(stored);
    const json = (): string => JSON.stringify(parseConfigValue(stored, parseExactly));
    const isOneLine = text === undefined || !NOT_IN_A_LINE.test(text);
    isEnv &&=
      text !== undefined && isOneLine && ENV_NAME.test(key) && ENV_VALUE.test(text) && (text[0] === '"' || jsonOfText(text) === json());
    const name = /^[#"]|=/.test(key) || NOT_IN_A_LINE.test(key) ? JSON.stringify(key) : key;
    return `${utf8Encode(name)}=${isOneLine ? stored : utf8Encode(json())}\n`;
  });
  return ((isEnv ? "" : `${AS_STORED}\n`) + lines.join("")) as Bytes;
}

/** Reads a line that follows `AS_STORED`. @returns undefined if it is not `KEY=VALUE` */
export function pairIn(line: string): readonly [key: string, stored: Bytes] | undefined {
  const [, name, value] = /^("(?:[^"\\]|\\.)*"|[^"=][^=]*)=(.*)$/s.exec(line) ?? [];
  if (name === undefined) return undefined;
  return [name.startsWith('"') ? (parseConfigValue(utf8Encode(name)) as string) : name, utf8Encode(value!)];
}

/** The result of `-w json`: `values` has the stored text, and `bytes` the values that are not UTF-8, in base64. */
export function printedJson(values: Values, revision: number): object {
  const all = [...values].map(([key, stored]) => ({ key, stored, text: plainTextOf(stored) }));
  const binary = all.filter(({ text }) => text === undefined);
  return {
    revision,
    values: Object.fromEntries(all.flatMap(({ key, text }) => (text === undefined ? [] : [[key, text]]))),
    ...(binary.length > 0 && { bytes: Object.fromEntries(binary.map(({ key, stored }) => [key, btoa(stored)])) }),
  };
}

/** Reads `printedJson`, or the reply of `GET /v1/config/{name}`, whose values are parsed. @returns undefined for any other text */
export function valuesInPrintedJson(text: string): Map<string, Bytes> | undefined {
  const { revision, values, bytes = {}, revisions, ...others } = objectIn(text);
  if (!Number.isInteger(revision) || !isObject(values) || !isTexts(bytes) || Object.keys(others).length > 0) return undefined;
  if (revisions === undefined && !isTexts(values)) return undefined;
  const storedOf = (value: unknown): Bytes => utf8Encode(revisions === undefined ? (value as string) : JSON.stringify(value));
  return new Map([
    ...Object.entries(values).map(([key, value]) => [key, storedOf(value)] as const),
    ...Object.entries(bytes).map(([key, value]) => [key, Buffer.from(value, "base64").toString("latin1") as Bytes] as const),
  ]);
}

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === "object" && value !== null && !Array.isArray(value);

const isTexts = (value: unknown): value is Record<string, string> =>
  isObject(value) && Object.values(value).every((one) => typeof one === "string");

function objectIn(text: string): Record<string, unknown> {
  try {
    return { ...(parseExactly(text) as object) };
  } catch {
    return {};
  }
}
