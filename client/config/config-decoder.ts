/** Decodes the values of a configuration with a codec. See core/recipes/config/values.ts for their meaning, and decode.ts for bad ones. */
import { type Bytes, EMPTY } from "../../core/bytes/bytes.ts";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { isReason } from "../../core/errors.ts";
import { losesDigits, losesDigitsOrValue, quoteLongIntegers, roundingWarning } from "../../core/recipes/config/long-integers.ts";
import { describeConfigKey, plainTextOf } from "../../core/recipes/config/values.ts";
import { type Decoded, type ValueSource, tryDecode } from "../keys/decode.ts";
import { type Codec, json } from "../keys/values.ts";
import { warnOnce } from "../warnings.ts";

/** Decodes the value of a key, and never throws. */
export type ConfigDecoder<T> = (key: string, stored: Bytes) => Promise<Decoded<T>>;

/** A JSON codec gets plain text and long integers as JSON strings. Other codecs get the stored bytes. */
export function configDecoder<T>(namespace: string, codec: Pick<Codec<T>, "decode">): ConfigDecoder<T> {
  const isRounded = codec.decode === json().decode ? losesDigits : losesDigitsOrValue;
  return async (key, stored) => {
    const source = (): ValueSource => ({ what: describeConfigKey(namespace, key), details: { key } });
    const decoded = await tryDecode(codec, stored, source);
    const quoted = quoteLongIntegers(stored, isRounded);
    // A JSON codec is recognized by how it refuses an empty value.
    if (quoted !== stored && isInvalidJson(await tryDecode(codec, EMPTY, source))) {
      const exact = await tryDecode(codec, quoted, source);
      if ("value" in exact) return exact;
      if ("value" in decoded) warnOnce(roundingWarning(source().what), `rounding ${source().what}`);
    }
    const text = isInvalidJson(decoded) ? plainTextOf(stored) : undefined;
    return text === undefined ? decoded : tryDecode(codec, utf8Encode(JSON.stringify(text)), source);
  };
}

function isInvalidJson(decoded: Decoded<unknown>): boolean {
  return "error" in decoded && isReason(decoded.error, "badValue") && decoded.error.cause instanceof SyntaxError;
}
