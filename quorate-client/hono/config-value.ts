/** Converts the text of a configuration value to the type of its default. */
import { warnOnce } from "../../client/warnings.ts";
import type { Bytes } from "../../core/bytes/bytes.ts";
import { utf8Decode } from "../../core/bytes/utf8.ts";
import { losesDigits, roundingWarning } from "../../core/recipes/config/long-integers.ts";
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
    return typeof byDefault === "object" && Array.isArray(value) === Array.isArray(byDefault) ? withNumbers(value, byDefault) : undefined;
  const word = String(value).trim();
  if (typeof byDefault === "boolean" && (TRUE.test(word) || FALSE.test(word))) return TRUE.test(word);
  if (typeof byDefault === "number" && word !== "" && !Number.isNaN(Number(word))) return Number(word);
  return undefined;
}

/** Rounds the long integers where the default has a number. The first item of a default list stands for any further ones. */
function withNumbers(value: unknown, byDefault: unknown): unknown {
  if (typeof byDefault === "number" && typeof value === "string" && losesDigits(value)) {
    const warning = roundingWarning("a list or object of a configuration");
    warnOnce(warning, warning);
    return Number(value);
  }
  if (typeof value !== "object" || value === null || typeof byDefault !== "object" || byDefault === null) return value;
  const defaults = byDefault as Record<string, unknown>;
  if (Array.isArray(value)) return value.map((item: unknown, at) => withNumbers(item, defaults[at in defaults ? at : 0]));
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, withNumbers(part, defaults[name])]));
}
