/** Percent-encoding of bytes in URLs and headers. */
import type { Bytes } from "../../../bytes/bytes.ts";
import { errBadField } from "../../../errors.ts";

/** Printable ASCII without a percent sign. */
const LITERAL = /^[!-$&-~]*$/;

/** Decodes percent-encoded bytes (RFC 3986 section 2.1). @throws QuorateError badField */
export function decodeBytes(text: string, field: string): Bytes {
  if (LITERAL.test(text)) return text as Bytes;
  if (/%(?![0-9a-f]{2})/i.test(text)) throw errBadField(field, `${field}: must have two hexadecimal digits after each percent sign`);
  // eslint-disable-next-line no-control-regex -- URLs and headers consist of printable ASCII
  if (/[^\x21-\x7e]/.test(text)) throw errBadField(field, `${field}: must be ASCII, with all other bytes percent-encoded`);
  return text.replace(/%(..)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16))) as Bytes;
}
