/** Turns a key, the end of a range and the flags --prefix and --from-key into a range of the JSON gateway. */
import { prefixEnd } from "../../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { base64Of } from "../../output/printer.ts";

/** Description of the argument `[end]`. */
export const END = "end of the range, which is not part of it";
export interface RangeFlags {
  readonly prefix?: boolean;
  readonly fromKey?: boolean;
}

export interface RangeMessage {
  /** Base64. */
  readonly key: string;
  readonly range_end?: string;
}

/** As `range_end`: up to the end of the keyspace. */
const TO_END = base64Of("\0");

/** @throws CommandError for flags or arguments that exclude each other */
export function rangeOf(key: string, end: string | undefined, { prefix, fromKey }: RangeFlags): RangeMessage {
  if (prefix === true && fromKey === true) {
    throw new CommandError("`--prefix` and `--from-key` cannot be set at the same time, choose one", EXIT.usage);
  }
  if (end !== undefined) {
    if (prefix === true || fromKey === true) {
      throw new CommandError("too many arguments, only accept one argument when `--prefix` or `--from-key` is set", EXIT.usage);
    }
    return { key: base64Of(key), range_end: base64Of(end) };
  }
  // No key is empty: the range starts at the smallest possible key.
  if ((prefix === true || fromKey === true) && key === "") return { key: TO_END, range_end: TO_END };
  if (fromKey === true) return { key: base64Of(key), range_end: TO_END };
  if (prefix === true) return { key: base64Of(key), range_end: Buffer.from(prefixEnd(utf8Encode(key)), "latin1").toString("base64") };
  return { key: base64Of(key) };
}
