/** Decodes the values of a configuration with a codec. See core/recipes/config/values.ts for their meaning, and decode.ts for bad ones. */
import { type Bytes } from "../../core/bytes/bytes.ts";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { isReason } from "../../core/errors.ts";
import { describeConfigKey } from "../../core/recipes/config/values.ts";
import { plainTextOf } from "../../core/values/text.ts";
import { type Decoded, type ValueSource, tryDecode } from "../keys/decode.ts";
import type { Codec } from "../keys/values.ts";

/** Decodes the value of a key, and never throws. */
export type ConfigDecoder<T> = (key: string, stored: Bytes) => Promise<Decoded<T>>;

/** A JSON codec gets plain text as a JSON string. Other codecs get the stored bytes. */
export function configDecoder<T>(name: string, codec: Pick<Codec<T>, "decode">): ConfigDecoder<T> {
  return async (key, stored) => {
    const source = (): ValueSource => ({ what: describeConfigKey(name, key), details: { key } });
    const decoded = await tryDecode(codec, stored, source);
    const text = isInvalidJson(decoded) ? plainTextOf(stored) : undefined;
    return text === undefined ? decoded : tryDecode(codec, utf8Encode(JSON.stringify(text)), source);
  };
}

function isInvalidJson(decoded: Decoded<unknown>): boolean {
  return "error" in decoded && isReason(decoded.error, "badValue") && decoded.error.cause instanceof SyntaxError;
}
