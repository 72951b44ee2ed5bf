/**
 * Decodes stored values for every recipe. A bad value harms only its own key, and the error names it:
 * - a read of that value throws;
 * - a read of several values succeeds, and the bad one throws when it is used;
 * - a watch logs it and continues without it.
 */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { utf8Decode } from "../../core/bytes/utf8.ts";
import { errBadValue, isReason } from "../../core/errors.ts";
import { log } from "../log.ts";
import type { Codec } from "./values.ts";

/** Where a value is stored. */
export interface ValueSource {
  /** For messages, such as `the key "users/ada"`. */
  readonly what: string;
  /** Added to the error, such as `{ key: "users/ada" }`. */
  readonly details?: Readonly<Record<string, string | number>>;
}

/** A value that cannot be decoded. */
export interface BadValue {
  readonly error: unknown;
  /** Names the source and the cause. */
  readonly message: string;
  /** The cause alone. */
  readonly reason: string;
}

export type Decoded<T> = { readonly value: T } | BadValue;

type Decoder<T> = Pick<Codec<T>, "decode">;

/** The source of a key's value. */
export function keySource(bytes: Bytes): ValueSource {
  const key = utf8Decode(bytes);
  return { what: `the key ${JSON.stringify(key)}`, details: { key } };
}

/** Decodes a value, and never throws. @param source called only for a bad value */
export async function tryDecode<T>(codec: Decoder<T>, bytes: Bytes, source: () => ValueSource): Promise<Decoded<T>> {
  try {
    return { value: await codec.decode(bytes) };
  } catch (error) {
    const { what, details } = source();
    const reason = error instanceof Error ? error.message : String(error);
    const message = `${what}: ${reason}`;
    // Programs may test for the errors of their own codec, so those are not wrapped.
    return { message, reason, error: isReason(error, "badValue") ? errBadValue(message, error.cause, details) : error };
  }
}

/** Decodes the one value that a caller has asked for. @throws QuorateError `badValue`; the codec's own error */
export async function decodeValue<T>(codec: Decoder<T>, bytes: Bytes, source: () => ValueSource): Promise<T> {
  return valueOf(await tryDecode(codec, bytes, source));
}

/** Adds a value to one of several entries. If it is bad, reading the property throws. */
export function withValue<Fields extends object, T>(fields: Fields, decoded: Decoded<T>): Omit<Fields, "value"> & { value: T } {
  if ("value" in decoded) return { ...fields, value: decoded.value };
  return {
    ...fields,
    get value(): T {
      return valueOf<T>(decoded);
    },
  };
}

/** Reports a value that a watch continues without. */
export function logBadValue({ message }: BadValue): void {
  log("warn", `ignoring ${message}`);
}

function valueOf<T>(decoded: Decoded<T>): T {
  if ("error" in decoded) throw decoded.error;
  return decoded.value;
}
