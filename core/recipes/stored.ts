/**
 * Reads back what recipes have stored. Their keys can also be written directly, imported or edited in the console, so a value can be anything.
 * An error then names the key, which tells the user what to delete or to set again.
 */
import type { Bytes } from "../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";
import { NESTING_MAX } from "../json-text.ts";
import type { KeyValue } from "../store/command.ts";
import { errForeignValue } from "../store/counters/foreign-value.ts";
import type { RecipeContext } from "./client-port.ts";

export { errForeignValue };

/** `isNestedDeeper` would be quicker, but this is part of the client, where it costs too many bytes. */
const isDeeper = (value: unknown, max: number): boolean =>
  typeof value === "object" && value !== null && (max === 0 || Object.values(value).some((one) => isDeeper(one, max - 1)));

type Parse = (json: string) => unknown;

/** undefined if the value is not JSON, or nested too deeply to be sent as a part of a reply. */
export function jsonOf(value: Bytes, parse: Parse = JSON.parse): { readonly json: unknown } | undefined {
  try {
    const json = parse(utf8Decode(value));
    return isDeeper(json, NESTING_MAX) ? undefined : { json };
  } catch {
    return undefined;
  }
}

/** undefined if the value is not a JSON object. */
export function objectIn(value: Bytes, parse?: Parse): Record<string, unknown> | undefined {
  const fields = jsonOf(value, parse)?.json;
  return typeof fields === "object" && fields !== null && !Array.isArray(fields) ? (fields as Record<string, unknown>) : undefined;
}

/**
 * Reads a JSON object.
 * @param what it should be, for the error
 * @param numbers fields that must be whole numbers
 * @throws QuorateError `conflict` if the key holds something else
 */
export function storedIn<T extends object>(kv: Pick<KeyValue, "key" | "value">, what: string, numbers: readonly (keyof T & string)[]): T {
  const fields = objectIn(kv.value);
  if (fields === undefined || !numbers.every((field) => Number.isSafeInteger(fields[field]))) throw errForeignValue(kv, what);
  return fields as T;
}

/** Encodes the value of a wait-queue entry: details of its owner, and the time. */
export function ownerValue({ host }: RecipeContext, fields: Record<string, unknown>): Bytes {
  return utf8Encode(JSON.stringify({ ...fields, since: host.clockMs() }));
}

/** Decodes the value of a wait-queue entry. Other programs may store any value, or none. */
export function ownerDetailsIn({ value }: Pick<KeyValue, "value">): { readonly owner: string | null; readonly [field: string]: unknown } {
  const fields = objectIn(value) ?? {};
  return { ...fields, owner: typeof fields["owner"] === "string" ? fields["owner"] : null };
}
