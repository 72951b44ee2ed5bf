/** Reads the parts of certificates and revocation lists that Node does not expose. Source: X.690 section 8.1 */

export interface DerValue {
  readonly tag: number;
  readonly content: Buffer;
}

/** Splits DER that OpenSSL has accepted into its values. */
export function derValues(der: Buffer): DerValue[] {
  const found = [];
  for (let at = 0; at < der.length;) {
    const tag = der[at]!;
    const first = der[at + 1]!;
    const lengthBytes = first < 0x80 ? 0 : first - 0x80;
    const length = lengthBytes === 0 ? first : der.readUIntBE(at + 2, lengthBytes);
    const from = at + 2 + lengthBytes;
    found.push({ tag, content: der.subarray(from, from + length) });
    at = from + length;
  }
  return found;
}

/** The fields that the issuer of a certificate or of a revocation list has signed. Source: RFC 5280 sections 4.1 and 5.1 */
export function signedFields(der: Buffer): DerValue[] {
  const [whole] = derValues(der);
  const [signed] = derValues(whole!.content);
  return derValues(signed!.content);
}
