/** Rejects bodies with very long lists before schema validation, which takes microseconds per entry, and longer per invalid entry. */
import * as z from "zod";
import { namesOf } from "../../../json/dense-values.ts";
import { errBadField } from "../../../errors.ts";

/** Maximum number of entries in a list or object of a request. Those within the client's own values, such as a message, do not count. */
export const ENTRIES_MAX = 10_000;

/** @param bytes size of the body's text, if it is known @throws QuorateError badField */
export function limitLists(schema: z.ZodType, json: unknown, bytes = Infinity): void {
  if (bytes > 2 * ENTRIES_MAX) limit(schema, json, []); // an entry takes at least two bytes
}

/** Checks one list or object, without recursion. @throws QuorateError badField */
export function limitEntries(json: object, path: readonly (string | number)[]): void {
  const entries = Array.isArray(json) ? json.length : namesOf(json).length;
  if (entries <= ENTRIES_MAX) return;
  const field = path.join(".") || "body";
  throw errBadField(field, `${field}: must have at most ${ENTRIES_MAX} entries; it has ${entries}`);
}

function limit(schema: z.core.$ZodType, json: unknown, path: readonly (string | number)[]): void {
  if (typeof json !== "object" || json === null || schema instanceof z.ZodUnknown) return;
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodDefault || schema instanceof z.ZodNullable || schema instanceof z.ZodLazy)
    return limit(schema.unwrap(), json, path);
  if (schema instanceof z.ZodPipe) return limit(schema.in, json, path);
  if (schema instanceof z.ZodUnion) return schema.options.forEach((option) => limit(option, json, path));
  limitEntries(json, path);
  if (schema instanceof z.ZodArray && Array.isArray(json)) json.forEach((one, at) => limit(schema.element, one, [...path, at]));
  if (!(schema instanceof z.ZodObject)) return;
  for (const [name, field] of Object.entries<z.core.$ZodType>(schema.shape))
    limit(field, (json as Record<string, unknown>)[name], [...path, name]);
}
