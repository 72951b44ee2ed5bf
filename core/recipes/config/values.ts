/**
 * What the bytes of a configuration value mean, for every reader:
 * - JSON is the value that it encodes, except that a number that would be rounded is a string (core/values/numbers.ts);
 * - other UTF-8 is a string, so `db-1` and `"db-1"` are the same value;
 * - anything else is binary, which only a reader of bytes can use.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { readJson } from "../../values/json.ts";
import { plainTextOf } from "../../values/text.ts";

/** Why a binary value cannot be used. */
export const BINARY_VALUE = "the value is neither JSON nor UTF-8 text";

/** Interprets a stored value. @param parse throws for invalid JSON @returns undefined if it is binary */
export function parseConfigValue(stored: Bytes, parse: (json: string) => unknown = readJson): unknown {
  const text = plainTextOf(stored);
  try {
    return text && parse(text);
  } catch {
    return text;
  }
}

/** Names a value in a message. */
export function describeConfigKey(name: string, key: string): string {
  return `the key ${JSON.stringify(key)} of the configuration ${JSON.stringify(name)}`;
}
