/** Converts the text of a configuration value to the type of its default. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { utf8Decode } from "../../core/bytes/utf8.ts";
import { parseConfigValue } from "../../core/recipes/config/values.ts";

const TRUE = /^(true|yes|on|1)$/i;
const FALSE = /^(false|no|off|0)$/i;

/**
 * Parses a value as JSON, or else as a string. `null` is returned as it is, and so is any value if the default is null or missing.
 * @returns undefined if the value is binary, or cannot have the type of the default
 */
export function configValue(stored: Bytes, byDefault: unknown): unknown {
  const value = parseConfigValue(stored) as string | number | boolean | object | null | undefined;
  if (value === undefined) return undefined;
  if (typeof byDefault === "string") return typeof value === "string" ? value : utf8Decode(stored);
  if (value === null || byDefault === null || byDefault === undefined) return value;
  if (typeof value === "object")
    return typeof byDefault === "object" && Array.isArray(value) === Array.isArray(byDefault) ? value : undefined;
  const word = String(value).trim();
  if (typeof byDefault === "boolean" && (TRUE.test(word) || FALSE.test(word))) return TRUE.test(word);
  if (typeof byDefault === "number" && word !== "" && !Number.isNaN(Number(word))) return Number(word);
  return undefined;
}
