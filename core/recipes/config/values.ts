/**
 * What the bytes of a configuration value mean, for every reader:
 * - JSON is the value that it encodes, except that a long integer is a string (long-integers.ts);
 * - other UTF-8 is a string, so `db-1` and `"db-1"` are the same value;
 * - anything else is binary, which only a reader of bytes can use.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../bytes/utf8.ts";
import { quoteLongIntegers } from "./long-integers.ts";

/** Why a binary value cannot be used. */
export const BINARY_VALUE = "the value is neither JSON nor UTF-8 text";

/** Interprets a stored value. @param parse throws for invalid JSON @returns undefined if it is binary */
export function parseConfigValue(stored: Bytes, parse: (json: string) => unknown = parseWithLongIntegers): unknown {
  try {
    return parse(utf8Decode(stored));
  } catch {
    return plainTextOf(stored);
  }
}

function parseWithLongIntegers(json: string): unknown {
  return JSON.parse(quoteLongIntegers(json));
}

/** Interprets a stored value that is known not to be JSON. @returns undefined if it is binary */
export function plainTextOf(stored: Bytes): string | undefined {
  const text = utf8Decode(stored);
  return utf8Encode(text) === stored ? text : undefined;
}

/** Names a value in a message. */
export function describeConfigKey(namespace: string, key: string): string {
  return `the key ${JSON.stringify(key)} of the configuration ${JSON.stringify(namespace)}`;
}
