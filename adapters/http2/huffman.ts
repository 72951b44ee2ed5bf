/**
 * Decodes the Huffman code of HTTP/2 headers (RFC 7541 appendix B). Codes of one length are consecutive numbers, in the order of the bytes
 * that they stand for, so a table of their lengths describes the whole code.
 */
import { Buffer } from "node:buffer";

/** Length in bits of the code of each byte, as a digit in base 36. */
const LENGTHS =
  "dnsssssssoussussssssssusssssssss6aacd68baa8b8666555666666678f6ca" +
  "d67777777777777777777777878djde6f56565666577666567655677777fbeds" +
  "kmkkmmmnmnnnnnonoomnonnnnlmnmnnomlkmmnnlnmmolmnnllmlnmnnkmmmnmmn" +
  "qqkjmnmpqqqrrqopjlqrrqrollqqsrrrkoklmllnmmppooqnqrqqrrrrrsrrrrrq";
const LONGEST = 30;

/** The bytes in the order of their codes. */
const BYTES = new Uint8Array(256);
/** For each length: its first code, the number of codes, and where their bytes begin in `BYTES`. */
const FIRST = new Int32Array(LONGEST + 1);
const COUNT = new Int32Array(LONGEST + 1);
const OFFSET = new Int32Array(LONGEST + 1);

let [next, position] = [0, 0];
for (let length = 1; length <= LONGEST; length++) {
  next *= 2;
  FIRST[length] = next;
  OFFSET[length] = position;
  for (let byte = 0; byte < LENGTHS.length; byte++) if (Number.parseInt(LENGTHS[byte]!, 36) === length) BYTES[position++] = byte;
  COUNT[length] = position - OFFSET[length]!;
  next += COUNT[length]!;
}

/** The result of the call in progress. */
let decoded = Buffer.allocUnsafeSlow(1024);

/**
 * Decodes the bytes [from, to).
 * @returns undefined if they are malformed: they contain the code for the end, or their padding is longer than 7 bits or has other bits than
 * those of that code (section 5.2)
 */
export function decodeHuffman(data: Uint8Array, from: number, to: number): string | undefined {
  const bytesMax = Math.ceil(((to - from) * 8) / 5); // the shortest codes have 5 bits
  if (decoded.length < bytesMax) decoded = Buffer.allocUnsafeSlow(bytesMax);
  let [size, code, length] = [0, 0, 0];
  for (let at = from; at < to; at++) {
    const byte = data[at]!;
    for (let bit = 7; bit >= 0; bit--) {
      code = (code << 1) | ((byte >> bit) & 1);
      const offset = code - FIRST[++length]!;
      if (offset < COUNT[length]!) {
        decoded[size++] = BYTES[OFFSET[length]! + offset]!;
        code = length = 0;
      } else if (length === LONGEST) return undefined;
    }
  }
  return length < 8 && code === (1 << length) - 1 ? decoded.toString("latin1", 0, size) : undefined;
}
