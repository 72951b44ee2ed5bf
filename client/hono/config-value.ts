/** Converts the text of a configuration value to the type of its default. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { utf8Decode } from "../../core/bytes/utf8.ts";
import { parseConfigValue } from "../../core/recipes/config/values.ts";
import { losesDigits } from "../../core/values/numbers.ts";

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
  if (needsRounding(value, byDefault)) return undefined;
  if (typeof value === "object")
    return typeof byDefault === "object" && Array.isArray(value) === Array.isArray(byDefault) ? value : undefined;
  const word = String(value).trim();
  if (typeof byDefault === "boolean" && (TRUE.test(word) || FALSE.test(word))) return TRUE.test(word);
  if (typeof byDefault === "number" && word !== "" && !Number.isNaN(Number(word))) return Number(word);
  return undefined;
}

/** Whether a value has too many digits where the default has a number. The first item of a default list stands for any further ones. */
function needsRounding(value: unknown, byDefault: unknown): boolean {
  if (typeof byDefault === "number") return typeof value === "string" && losesDigits(value.trim());
  if (typeof value !== "object" || value === null || typeof byDefault !== "object" || byDefault === null) return false;
  const defaults = byDefault as Record<string, unknown>;
  return Object.entries(value).some(([name, part]) =>
    needsRounding(part, defaults[Array.isArray(value) && !(name in defaults) ? 0 : name]),
  );
}
