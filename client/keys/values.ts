/**
 * Types of values: how they are encoded as bytes and decoded again. A schema from any library that supports Standard Schema (zod, valibot,
 * arktype …; https://standardschema.dev) can validate them in both directions.
 */
import { type Bytes, fromUint8Array, toUint8Array } from "../../core/bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../core/bytes/utf8.ts";
import { errBadValue } from "../../core/errors.ts";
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

/** Text, encoded as UTF-8. */
export const text: SyncCodec<string> = {
  encode: (value) => {
    if (typeof value !== "string")
      throw errBadValue(
        "the value is not text; to store JSON, pass the codec json(), as in q.keys(prefix, json()) or q.queue(name, json())",
      );
    return utf8Encode(value);
  },
  decode: utf8Decode,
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

/** JSON values, without validation. */
export function json<T = unknown>(): SyncCodec<T>;
/**
 * JSON values with a schema, which checks what is written and read. A read returns the output of the schema. A write is refused unless its
 * JSON form matches too: a `Date` is stored as a string, so it needs a schema that accepts one, such as `z.coerce.date()`.
 */
export function json<In, Out>(schema: StandardSchema<In, Out>): Codec<Out, In>;
export function json(schema?: StandardSchema): Codec<unknown> {
  if (schema === undefined) return { encode: writeJson, decode: readJson };
  return {
    encode: async (value) => {
      await checked(schema, value);
      const written = jsonText(value);
      await checked(schema, JSON.parse(written), "the value could not be read back, because its JSON form");
      return utf8Encode(written);
    },
    decode: async (value) => checked(schema, readJson(value)),
    async encodeUpdate(value, stored) {
      return this.encode(
        await inputForUpdate(
          value,
          () => readJson(stored),
          (input) => checked(schema, input),
        ),
      );
    },
  };
}

/** @throws QuorateError `badValue` */
export function jsonText(value: unknown): string {
  if (value instanceof Promise) throw errBadValue("the value is a promise: await it");
  let written: string | undefined;
  try {
    written = JSON.stringify(value);
  } catch (error) {
    throw errBadValue(`the value cannot be written as JSON: ${(error as Error).message}`, error);
  }
  if (written === undefined) throw errBadValue(`a value of type ${typeof value} cannot be written as JSON`);
  return written;
}

function writeJson(value: unknown): Bytes {
  return utf8Encode(jsonText(value));
}

function readJson(value: Bytes): unknown {
  try {
    return JSON.parse(utf8Decode(value));
  } catch (error) {
    throw errBadValue("the value is not valid JSON", error);
  }
}

async function checked(schema: StandardSchema, value: unknown, subject = "the value"): Promise<unknown> {
  const result = await schema["~standard"].validate(value);
  if (result.issues === undefined) return result.value;
  const messages = result.issues.map(({ message, path = [] }) =>
    path.length === 0 ? message : `${path.map(segment).join(".")}: ${message}`,
  );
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
