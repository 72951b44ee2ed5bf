/** Converts the text of a configuration value to the type of its default. */

const TRUE = /^(true|yes|on|1)$/i;
const FALSE = /^(false|no|off|0)$/i;

/**
 * Parses a value as JSON, or else as a string. `null` is returned as it is, and so is any value if the default is null or missing.
 * @returns undefined if the value cannot have the type of the default
 */
export function configValue(written: string, byDefault: unknown): unknown {
  const value = jsonOrText(written);
  if (typeof byDefault === "string") return typeof value === "string" ? value : written;
  if (value === null || byDefault === null || byDefault === undefined) return value;
  if (typeof value === "object")
    return typeof byDefault === "object" && Array.isArray(value) === Array.isArray(byDefault) ? value : undefined;
  const word = String(value).trim();
  if (typeof byDefault === "boolean" && (TRUE.test(word) || FALSE.test(word))) return TRUE.test(word);
  if (typeof byDefault === "number" && word !== "" && !Number.isNaN(Number(word))) return Number(word);
  return undefined;
}

function jsonOrText(written: string): string | number | boolean | object | null {
  try {
    return JSON.parse(written) as ReturnType<typeof jsonOrText>;
  } catch {
    return written;
  }
}
