/** Decodes the values of a configuration with a codec. See core/recipes/config/values.ts for their meaning, and decode.ts for bad ones. */
import { type Bytes, EMPTY } from "../../core/bytes/bytes.ts";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { isReason } from "../../core/errors.ts";
import { roundingWarning } from "../../core/recipes/config/long-integers.ts";
import { describeConfigKey, plainTextOf } from "../../core/recipes/config/values.ts";
import { type Decoded, type ValueSource, tryDecode } from "../keys/decode.ts";
import type { Codec } from "../keys/values.ts";
import { warnOnce } from "../warnings.ts";
import { chooseIntegerForms, longIntegersIn, withQuotes } from "./integer-forms.ts";

/** Decodes the value of a key, and never throws. */
export type ConfigDecoder<T> = (key: string, stored: Bytes) => Promise<Decoded<T>>;

/** A JSON codec gets plain text and long integers as JSON strings. Other codecs get the stored bytes. */
export function configDecoder<T>(namespace: string, codec: Pick<Codec<T>, "decode">): ConfigDecoder<T> {
  return async (key, stored) => {
    const source = (): ValueSource => ({ what: describeConfigKey(namespace, key), details: { key } });
    const decoded = await tryDecode(codec, stored, source);
    const integers = longIntegersIn(stored, []);
    // A JSON codec is recognized by how it refuses an empty value.
    if (integers.length > 0 && isInvalidJson(await tryDecode(codec, EMPTY, source))) {
      const { outcome, rounded } = await chooseIntegerForms<{ values: T; issues?: undefined } | { issues: { path: string[] }[] }>(
        integers,
        async (isString) => {
          const tried = await tryDecode(codec, withQuotes(stored, integers.filter(isString)), source);
          return "value" in tried ? { values: tried.value } : { issues: [{ path: [] }] };
        },
      );
      if (rounded.length > 0) warnOnce(roundingWarning(source().what), `rounding ${source().what}`);
      if ("values" in outcome) return { value: outcome.values };
    }
    const text = isInvalidJson(decoded) ? plainTextOf(stored) : undefined;
    return text === undefined ? decoded : tryDecode(codec, utf8Encode(JSON.stringify(text)), source);
  };
}

function isInvalidJson(decoded: Decoded<unknown>): boolean {
  return "error" in decoded && isReason(decoded.error, "badValue") && decoded.error.cause instanceof SyntaxError;
}
