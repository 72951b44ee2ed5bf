/**
 * Raw *copies* of versions in a snapshot: their in-memory layout (version-block.ts), little-endian. At startup they are copied in bulk
 * without decoding or rehashing, which is several times faster.
 *
 * Refs are meaningless in another store. Instead of its links, a copy has a flag for having the same key as the preceding version.
 */
import { bytesFrom } from "../../bytes/bytes.ts";
import {
  Block,
  HEAD_BYTES,
  HEAD_WORDS,
  HIGH_BITS,
  HIGH_MASK,
  KEY_LENGTH_MASK,
  REMOVED,
  TYPED,
  TYPE_LENGTH_BYTES,
  UNIT_BYTES,
  WORD,
  leaseAt,
  typeLengthAt,
} from "./version-block.ts";
import { VersionRow } from "./version-row.ts";

/** Byte offset of a version's two links. */
export const LINKS_AT = 24;
export const SAME_KEY_WORD = LINKS_AT / 4;

/** Big-endian machines, which are rare, write no copies. */
export const writesCopies = new Uint8Array(Uint32Array.of(1).buffer)[0] === 1;

/** Swaps the byte order of each word. */
export function reverseWords(words: Uint32Array): void {
  const bytes = new Uint8Array(words.buffer, words.byteOffset, words.byteLength);
  for (let at = 0; at < bytes.length; at += 4) bytes.subarray(at, at + 4).reverse();
}

/**
 * Reads the numeric fields and the lease of an unvalidated copy.
 * @param word its start in the block @param end end of the last copy
 * @returns its size in bytes; 0 if it is truncated
 */
export function readCopy(block: Block, word: number, end: number, row: VersionRow): number {
  const { words } = block;
  if (word + HEAD_WORDS > end) return 0;
  if (!writesCopies) reverseWords(words.subarray(word, word + HEAD_WORDS));
  const [high, higher, marks] = [words[word + 3]!, words[word + 4]!, words[word + 8]!];
  const isTyped = (marks & TYPED) !== 0;
  let bytes = HEAD_BYTES + (marks & KEY_LENGTH_MASK) + words[word + 9]! + (high >>> HIGH_BITS);
  const available = (end - word) * 4;
  if ((marks & REMOVED) !== 0 || bytes + (isTyped ? TYPE_LENGTH_BYTES : 0) > available) return 0;
  if (isTyped) bytes += TYPE_LENGTH_BYTES + typeLengthAt(block, word);
  if (bytes > available) return 0;
  row.hasSameKey = words[word + SAME_KEY_WORD] !== 0;
  row.modRevision = (high & HIGH_MASK) * WORD + words[word]!;
  row.createRevision = (higher & HIGH_MASK) * WORD + words[word + 1]!;
  row.version = (higher >>> HIGH_BITS) * WORD + words[word + 2]!;
  row.lease = leaseAt(block, word, row.lease);
  return Math.ceil(bytes / UNIT_BYTES) * UNIT_BYTES;
}

/**
 * Passes copies one by one to a sink that does not store versions in blocks.
 * @returns their number, or an error description
 */
export function takeEach(copies: Uint8Array, sink: { version(row: VersionRow): string | null }): number | string {
  const block = new Block(copies.length);
  block.bytes.set(copies);
  const row = new VersionRow();
  row.within(block.bytes);
  let count = 0;
  for (let at = 0; at < copies.length; count++) {
    const size = readCopy(block, at / 4, copies.length / 4, row);
    if (size === 0) return TRUNCATED_VERSION;
    row.keyAt = at + HEAD_BYTES;
    row.valueAt = row.keyEnd = row.keyAt + (block.words[at / 4 + 8]! & KEY_LENGTH_MASK);
    row.valueEnd = row.valueAt + block.words[at / 4 + 9]!;
    const typeAt = row.valueEnd + (block.words[at / 4 + 3]! >>> HIGH_BITS) + TYPE_LENGTH_BYTES;
    const isTyped = (block.words[at / 4 + 8]! & TYPED) !== 0;
    row.contentType = isTyped ? bytesFrom(block.bytes, typeAt, typeAt + typeLengthAt(block, at / 4)) : undefined;
    const wrong = sink.version(row);
    if (wrong !== null) return wrong;
    at += size;
  }
  return count;
}

/** The error description for a copy that extends beyond its frame. */
export const TRUNCATED_VERSION = "truncated version";
