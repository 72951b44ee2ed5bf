/** Fields that several operations share. */
import * as z from "zod";
import { isRawNumber } from "../../../exact-json.ts";
import type { Bytes } from "../../../bytes/bytes.ts";
import { missingUnit, parseDuration } from "../../../recipes/durations.ts";
import { FIELD_MESSAGES } from "./field-messages.ts";

/** Proxies often close requests that take longer. */
export const WAIT_MS_MAX = 55_000;

const DURATION = 'a duration with a unit, such as "15s" or "250ms"';

/** Says what is wrong with a value that is not a duration. */
function notDuration(input: unknown): string {
  if (input === undefined) return "is required";
  const number = typeof input === "string" || typeof input === "number" ? parseDuration(String(input), "ms") : undefined;
  if (number === undefined) return `must be ${DURATION}`;
  return `${missingUnit(number)}. If Quorate's own client or command has sent this, upgrade it: clients are upgraded before servers`;
}

/** Returns whole milliseconds. If the text is not a duration, adds an issue. */
function durationMs(text: string, context: z.RefinementCtx): number {
  const ms = Math.round(parseDuration(text) ?? Number.NaN);
  if (!Number.isSafeInteger(ms)) context.addIssue({ code: "custom", message: notDuration(text) });
  return ms;
}

const durationText = z
  .union([z.string(), z.literal(0)], { error: ({ input }) => notDuration(input) })
  .meta({ description: `A${DURATION.slice(1)}.`, examples: ["15s"] });

/** A duration, in milliseconds. Only zero needs no unit: any other number could mean seconds as well as milliseconds. */
export const durationField = durationText.transform((value, context) => durationMs(String(value), context));

/** A duration that is stored as the client wrote it. */
export const writtenDurationField = durationText.superRefine((value, context) => void durationMs(String(value), context));

/** Time to wait for something to happen, in milliseconds. Default: do not wait. */
export const waitParam = durationField
  .refine((ms) => ms <= WAIT_MS_MAX, "must be at most 55s")
  .optional()
  .describe("Time to wait, at most 55s. Default: do not wait.");

/** Time to live, as text with a unit: the recipes parse it and check its range. */
export const ttlParam = z
  .string({ error: ({ input }) => notDuration(input) })
  .superRefine((text, context) => void durationMs(text, context))
  .optional()
  .describe('Time to live without a renewal, "2s" to "1h". Default: 15s.');

/** Name of a lock, queue or another resource: 1 to 256 bytes, in one segment of the path. */
export const nameParam = z.string().min(1).describe("1 to 256 bytes. Write a slash as %2F.");

/** A signed 64-bit number. Accepts those beyond 2^53 as strings, because JSON parsers lose their last digits. */
export const bigIn = z
  .union([z.int(), z.string().regex(/^-?\d{1,19}$/, "must be a signed 64-bit integer")])
  .transform((value) => BigInt(value));
/** See `jsonNumber`. */
export const bigOut = z.union([z.int(), z.string()]).describe("A string if it is above 2^53.");

/** Any bytes, percent-encoded in the path or the query where necessary. */
export const bytesParam = z.custom<Bytes>((value) => typeof value === "string", "must be given once").meta({ type: "string", bytes: true });

/** A key in the path. */
export const keyParam = bytesParam.meta({
  type: "string",
  bytes: true,
  description: "Any bytes, percent-encoded. Slashes need no encoding.",
});

/** Optional bytes in the query. */
export function optionalBytesParam(description: string): z.ZodOptional<typeof bytesParam> {
  return bytesParam.optional().meta({ type: "string", bytes: true, description });
}

export const leaseParam = z
  .string()
  .regex(/^[1-9]\d{0,18}$/, "must be a lease ID: a decimal number from 1 to 2^63 - 1")
  .describe("ID of a lease, in decimal.");

/** Whether a value is a JSON object. */
export const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value) && !isRawNumber(value);

/** A list of messages or events ends early at this size. */
export const PAGE_BYTES_MAX = 8 * 1024 * 1024;

/** An object with names that the client chooses, as it was sent. `z.record` leaves out the name `__proto__`. */
export const objectField = z
  .custom<Record<string, unknown>>(isObject, { error: ({ input }) => (input === undefined ? "is required" : "must be an object") })
  .meta({ type: "object", additionalProperties: {} });

/** Like `objectField`, with values of one type. */
export function objectOf<Out, In>(value: z.ZodType<Out, In>) {
  const additionalProperties = z.toJSONSchema(value, { io: "input", override: ({ jsonSchema }) => setNumberFormat(jsonSchema) });
  return objectField.meta({ type: "object", additionalProperties }).transform((sent, context) => {
    const checked: (readonly [string, Out])[] = [];
    for (const [name, one] of Object.entries(sent)) {
      const { data, error } = value.safeParse(one, FIELD_MESSAGES);
      checked.push([name, data as Out]);
      if (error === undefined) continue;
      // Only the first error is reported, and each takes long to create.
      for (const { message, path } of error.issues) context.addIssue({ code: "custom", message, path: [name, ...path] });
      break;
    }
    return Object.fromEntries(checked);
  });
}

/** Declares a number as 64 bits wide. OpenAPI Generator otherwise uses 32, which are too few for times and revisions. */
export function setNumberFormat(schema: z.core.JSONSchema.BaseSchema): void {
  if (schema.type === "integer") schema.format = "int64";
  if (schema.type === "number") schema.format = "double";
}

/** Content type of a value (RFC 9110 section 8.3), stored unchanged. */
export const contentTypeField = z
  .string()
  .min(1)
  .max(200)
  .regex(/^[\x20-\x7e]+$/, "must contain only printable ASCII characters")
  .describe("Content type of the value, such as text/plain. It is stored with the value.");

export const revisionParam = z.coerce.number().pipe(z.int().min(1));

/** A flag in the query: `true`, `1` or only the name turns it on, `false` and `0` turn it off. Python sends `True` and `False`. */
export const flagParam = z
  .enum(["", "1", "true", "True", "0", "false", "False"], "must be true, false, 1, 0 or empty")
  .optional()
  .transform((value) => value !== undefined && value !== "0" && value.toLowerCase() !== "false");
