/**
 * A name has several spellings as a key, because any character may be percent-encoded, in either case, and an etcdctl user may have written
 * any of them. Every other spelling differs from the usual one at some first character. For `a b`, which is usually `a%20b`, those begin with
 * `%61`, `a `, or `a%20%62`. These ranges are normally empty, however many keys the configuration has.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import type { KeyRange } from "../../store/command.ts";
import { keysUnder, oneKey } from "../requests.ts";

/** From about this many on, one range covers all keys with the same beginning, so that they fit into a transaction. */
const RANGES_MAX = 64;

/** Ranges that contain every key under the prefix whose segment decodes to the name, and few others. */
export function spellingRanges(prefix: Bytes, name: string): KeyRange[] {
  // A segment that cannot be decoded stands for itself.
  const ranges = name.includes("%") && [...name].every(isByte) ? [oneKey((prefix + name) as Bytes)] : [];
  let start: string = prefix;
  for (const char of name) {
    if (ranges.length >= RANGES_MAX) return [...ranges, keysUnder(start as Bytes)];
    const isPlain = /[\w.!~*'()-]/.test(char);
    if (!isPlain && char !== "%" && isByte(char)) ranges.push(keysUnder((start + char) as Bytes));
    for (const byte of utf8Encode(char)) {
      const escapes = escapesOf(byte);
      const usual = isPlain ? char : escapes.shift()!;
      ranges.push(...escapes.map((escape) => keysUnder((start + escape) as Bytes)));
      start += usual;
    }
  }
  return [...ranges, oneKey(start as Bytes)];
}

const isByte = (char: string): boolean => char.charCodeAt(0) <= 0xff;

/** The escapes of a byte, that in upper case first. */
function escapesOf(byte: string): string[] {
  const hex = byte.charCodeAt(0).toString(16).padStart(2, "0");
  const [high, low] = [...hex].map((digit) => [...new Set([digit.toUpperCase(), digit])]);
  return high!.flatMap((first) => low!.map((second) => `%${first}${second}`));
}
