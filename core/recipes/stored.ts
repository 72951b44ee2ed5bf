/**
 * Reads back what recipes have stored. Their keys can also be written directly, imported or edited in the console, so a value can be anything.
 * An error then names the key, which tells the user what to delete or to set again.
 */
import type { Bytes } from "../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";
import { type QuorateError, errConflict } from "../errors.ts";
import { NESTING_MAX } from "../json-text.ts";
import type { KeyValue } from "../store/command.ts";
import type { RecipeContext } from "./client-port.ts";

/** `isNestedDeeper` would be quicker, but this is part of the client, where it costs too many bytes. */
const isDeeper = (value: unknown, max: number): boolean =>
  typeof value === "object" && value !== null && (max === 0 || Object.values(value).some((one) => isDeeper(one, max - 1)));

/** undefined if the value is not JSON, or nested too deeply to be sent as a part of a reply. */
export function jsonOf(value: Bytes): { readonly json: unknown } | undefined {
  try {
    const json = JSON.parse(utf8Decode(value)) as unknown;
    return isDeeper(json, NESTING_MAX) ? undefined : { json };
  } catch {
    return undefined;
  }
}

/** undefined if the value is not a JSON object. */
export function objectIn(value: Bytes): Record<string, unknown> | undefined {
  const said = jsonOf(value)?.json;
  return typeof said === "object" && said !== null && !Array.isArray(said) ? (said as Record<string, unknown>) : undefined;
}

/** The error for a key with a value that its recipe has not written. @param what the value should be */
export function errForeignValue({ key }: Pick<KeyValue, "key">, what: string): QuorateError {
  return errConflict(`${key} does not hold ${what}: delete it, or set it again`, { key });
}

/**
 * Reads a JSON object.
 * @param what it should be, for the error
 * @param numbers fields that must be whole numbers
 * @throws QuorateError `conflict` if the key holds something else
 */
export function storedIn<T extends object>(kv: Pick<KeyValue, "key" | "value">, what: string, numbers: readonly (keyof T & string)[]): T {
  const said = objectIn(kv.value);
  if (said === undefined || !numbers.every((field) => Number.isSafeInteger(said[field]))) throw errForeignValue(kv, what);
  return said as T;
}

/** Encodes the value of a place, such as that of a lock's holder: what is known about its owner, and the time. */
export function placeValue({ host }: RecipeContext, said: Record<string, unknown>): Bytes {
  return utf8Encode(JSON.stringify({ ...said, since: host.clockMs() }));
}

/** Decodes a value of `placeValue`. Other programs may store any value, or none. */
export function saidIn({ value }: Pick<KeyValue, "value">): { readonly owner: string | null; readonly [field: string]: unknown } {
  const said = objectIn(value) ?? {};
  return { ...said, owner: typeof said["owner"] === "string" ? said["owner"] : null };
}
