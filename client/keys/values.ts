/**
 * Types of values: how they are encoded as bytes and decoded again. A schema from any library that supports Standard Schema (zod, valibot,
 * arktype …; https://standardschema.dev) can validate them in both directions.
 */
import { type Bytes, fromUint8Array, toUint8Array } from "../../core/bytes/bytes.ts";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { errBadValue } from "../../core/errors.ts";
import { mayChangeNumbers } from "../../core/exact-json.ts";
import { readJson, writeJson } from "../../core/values/json.ts";
import { mayHaveLongNumber, restoreNumbers } from "../../core/values/numbers.ts";
import { decodeText, encodeText } from "../../core/values/text.ts";
import { chooseIntegerForms } from "./integer-forms.ts";
import { inputForUpdate } from "./schema-update.ts";

/** Encodes and decodes the values of one type. */
export interface Codec<T, In = T> {
  /** @throws QuorateError `badValue` */
  encode(value: In): Bytes | Promise<Bytes>;
  /** @throws QuorateError `badValue` */
  decode(value: Bytes): T | Promise<T>;
  /** Encodes the result of `update`, which was derived from the decoded `stored`. Default: `encode`. */
  encodeUpdate?(value: In, stored: Bytes): Bytes | Promise<Bytes>;
}

/** A synchronous codec, whose output can be passed directly to any recipe that takes bytes. */
export interface SyncCodec<T> extends Codec<T> {
  encode(value: T): Bytes;
  decode(value: Bytes): T;
}

/** The part of Standard Schema that the client uses. */
export interface StandardSchema<In = unknown, Out = In> {
  /** The property that schemas of Zod, Valibot and other libraries share. */
  readonly "~standard": {
    version: 1;
    vendor: string;
    validate(value: unknown): SchemaResult<Out> | Promise<SchemaResult<Out>>;
    types?: { input: In; output: Out } | undefined;
  };
}

type SchemaResult<T> = { value: T; issues?: undefined } | { issues: readonly { message: string; path?: readonly unknown[] | undefined }[] };

/** Text, encoded as UTF-8. Other bytes, and a string with a lone surrogate, fail with `badValue`. */
export const text: SyncCodec<string> = {
  encode: (value) => {
    if (typeof value !== "string")
      throw errBadValue(
        "the value is not text; to store JSON, pass the codec json(), as in q.keys(prefix, json()) or q.queue(name, json())",
      );
    return encodeText(value);
  },
  decode: decodeText,
};

/** Bytes, unchanged. */
export const bytes: SyncCodec<Uint8Array> = {
  encode: (value) => {
    if (!ArrayBuffer.isView(value)) throw errBadValue("the value is not an array of bytes");
    // JavaScript callers can pass any view, whose elements need not be bytes.
    return fromUint8Array(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
  },
  decode: toUint8Array,
};

/**
 * JSON values, without validation. A number that JavaScript would round, such as an ID of 18 digits, is read as a string. A write is
 * refused if JSON cannot hold a part of the value, such as a `Map` or NaN.
 */
export function json<T = unknown>(): SyncCodec<T>;
/**
 * JSON values with a schema, which checks what is written and read. A read returns the output of the schema. A write is refused unless its
 * JSON form matches too: a `Date` is stored as a string, so it needs a schema that accepts one, such as `z.coerce.date()`.
 */
export function json<In, Out>(schema: StandardSchema<In, Out>): Codec<Out, In>;
export function json(schema?: StandardSchema): Codec<unknown> {
  if (schema === undefined) {
    return {
      encode: (value) => utf8Encode(writeJson(value)),
      decode: (stored) => parsed(decodeText(stored)),
      encodeUpdate: (value, stored) => withStoredNumbers(writeJson(value), stored),
    };
  }
  const checked = async (input: unknown): Promise<unknown> => outputOf(await validate(schema, input));
  const write = async (value: unknown): Promise<string> => {
    await checked(value);
    const written = writeJson(value);
    outputOf(await validateJson(schema, written), "the value could not be read back, because its JSON form");
    return written;
  };
  return {
    encode: async (value) => utf8Encode(await write(value)),
    decode: async (stored) => outputOf(await validateJson(schema, decodeText(stored))),
    encodeUpdate: async (value, stored) => {
      const before = decodeText(stored);
      const { input = before } = mayHaveLongNumber(before) ? await validateJson(schema, before) : {};
      return withStoredNumbers(await write(await inputForUpdate(value, () => parsed(input), checked)), stored);
    },
  };
}

function parsed(written: string): unknown {
  try {
    return readJson(written);
  } catch (error) {
    throw errBadValue("the value is not valid JSON", error);
  }
}

function withStoredNumbers(updated: string, stored: Bytes): Bytes {
  return utf8Encode(mayChangeNumbers(stored) ? restoreNumbers(updated, decodeText(stored)) : updated);
}

/** The output of a schema, or why it refuses a value. */
interface Outcome {
  readonly values?: unknown;
  readonly issues?: readonly { readonly path: readonly string[]; readonly message: string }[];
  /** The JSON that the schema has got, if its integers may have another form than the stored one. */
  readonly input?: string;
}

function validateJson(schema: StandardSchema, written: string): Promise<Outcome> {
  if (!mayHaveLongNumber(written)) return validate(schema, parsed(written));
  return chooseIntegerForms(
    () => parsed(written),
    async (input) => ({ input: writeJson(input), ...(await validate(schema, input)) }),
  );
}

async function validate(schema: StandardSchema, value: unknown): Promise<Outcome> {
  const result = await schema["~standard"].validate(value);
  if (result.issues === undefined) return { values: result.value };
  return { issues: result.issues.map(({ message, path = [] }) => ({ message, path: Array.from(path, segment) })) };
}

function outputOf({ values, issues }: Outcome, subject = "the value"): unknown {
  if (issues === undefined) return values;
  const messages = issues.map(({ message, path }) => (path.length === 0 ? message : `${path.join(".")}: ${message}`));
  throw errBadValue(`${subject} does not match its schema: ${messages.join("; ")}`);
}

function segment(step: unknown): string {
  return String(typeof step === "object" && step !== null && "key" in step ? step.key : step);
}

/** Begins to encode the value of a call that may have to wait, because the caller can change it meanwhile. */
export function encodeNow<In>(codec: Pick<Codec<unknown, In>, "encode">, value: In): Promise<Bytes> {
  const encoded = Promise.resolve(codec.encode(value));
  encoded.catch(() => {}); // the call throws it after the wait
  return encoded;
}
