/** Limits long bodies with transactions before their schema is checked, which takes several microseconds for each operation. */
import { utf8Encode } from "../../bytes/utf8.ts";
import { errRequestTooLarge } from "../../errors.ts";
import type { V1Services } from "./services.ts";

/** A shorter body is checked in a few milliseconds, whatever it has. */
const LONG_BYTES = 64 * 1024;
const LISTS = new Set(["compare", "success", "failure"]);

/**
 * Keys and values count with their bytes, however base64 and escapes lengthen them. A list with too many operations is cut to one too many, for
 * which its transaction is refused as it would have been.
 * @param json is changed @param bytes size of its text @throws QuorateError requestTooLarge
 */
export function limitTxns(
  json: unknown,
  bytes: number,
  { maxRequestBytes, maxTxnOps }: Pick<V1Services, "maxRequestBytes" | "maxTxnOps">,
): void {
  if (bytes <= Math.min(LONG_BYTES, maxRequestBytes)) return;
  const sizeOf = (part: unknown, name: string): number => {
    if (typeof part === "string") return name === "base64" ? 0.75 * part.length : utf8Encode(part).length;
    if (typeof part !== "object" || part === null) return 1;
    if (Array.isArray(part)) {
      if (LISTS.has(name) && part.length > maxTxnOps) part.length = maxTxnOps + 1;
      return part.reduce((sum: number, one) => sum + 1 + sizeOf(one, ""), 0);
    }
    // With their quotes, so that the operations of a body can be no more than its limit has room for as text.
    return Object.entries(part).reduce((sum, [field, value]) => sum + field.length + 6 + sizeOf(value, field), 0);
  };
  if (Math.min(bytes, sizeOf(json, "")) > maxRequestBytes) throw errRequestTooLarge();
}
