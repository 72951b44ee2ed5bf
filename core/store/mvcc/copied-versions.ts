/**
 * Reads *copied versions*: versions that a snapshot holds byte for byte as they are in memory (version-block.ts), little-endian. A member
 * loads them in bulk, without decoding or hashing them, which is several times faster. The frames of this kind are called `copies`
 * (docs/formats/snapshot.md).
 *
 * One thing differs from memory. The links to the previous and next version mean nothing in another store, so the first is replaced by a
 * flag for having the same key as the preceding version, and the second is 0.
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

const WORD_BYTES = 4;

// The words of a version's head. Where two fields share a word, the first has its low bits.
const MOD_REVISION_LOW = 0;
const CREATE_REVISION_LOW = 1;
const VERSION_LOW = 2;
const MOD_REVISION_HIGH_AND_LEASE_LENGTH = 3;
const CREATE_REVISION_HIGH_AND_VERSION_HIGH = 4;
/** The word that is 1 if the version has the same key as the preceding one. In memory, it is the first link. */
export const SAME_KEY_WORD = 6;
const KEY_LENGTH_AND_FLAGS = 8;
const VALUE_LENGTH = 9;

/** Byte offset of a version's two links. */
export const LINKS_AT = SAME_KEY_WORD * WORD_BYTES;

/** Big-endian machines, which are rare, can read copied versions, but write none. */
export const IS_LITTLE_ENDIAN = new Uint8Array(Uint32Array.of(1).buffer)[0] === 1;

/** The error description for a version that extends beyond its frame. */
export const TRUNCATED_VERSION = "truncated version";

/** Swaps the byte order of each word. */
export function reverseWords(words: Uint32Array): void {
  const bytes = new Uint8Array(words.buffer, words.byteOffset, words.byteLength);
  for (let at = 0; at < bytes.length; at += WORD_BYTES) bytes.subarray(at, at + WORD_BYTES).reverse();
}

/**
 * Checks that a copied version is complete, and reads its numbers and its lease into `row`. On a big-endian machine it converts the head in
 * place, so call it once per version.
 * @param word the word of the block at which the version begins
 * @param endWord the word after the last version of the frame
 * @returns its size in bytes, including padding; 0 if it is truncated or marked as removed
 */
export function readCopiedVersion(block: Block, word: number, endWord: number, row: VersionRow): number {
  const { words } = block;
  if (word + HEAD_WORDS > endWord) return 0;
  if (!IS_LITTLE_ENDIAN) reverseWords(words.subarray(word, word + HEAD_WORDS));
  const keyLengthAndFlags = words[word + KEY_LENGTH_AND_FLAGS]!;
  if ((keyLengthAndFlags & REMOVED) !== 0) return 0;

  const modHighAndLeaseLength = words[word + MOD_REVISION_HIGH_AND_LEASE_LENGTH]!;
  const availableBytes = (endWord - word) * WORD_BYTES;
  let size = HEAD_BYTES + (keyLengthAndFlags & KEY_LENGTH_MASK) + words[word + VALUE_LENGTH]! + (modHighAndLeaseLength >>> HIGH_BITS);
  if ((keyLengthAndFlags & TYPED) !== 0) {
    // The length of the content type is not in the head, so it must be within the frame before it is read.
    size += TYPE_LENGTH_BYTES;
    if (size > availableBytes) return 0;
    size += typeLengthAt(block, word);
  }
  if (size > availableBytes) return 0;

  const createHighAndVersionHigh = words[word + CREATE_REVISION_HIGH_AND_VERSION_HIGH]!;
  row.hasSameKey = words[word + SAME_KEY_WORD] !== 0;
  row.modRevision = (modHighAndLeaseLength & HIGH_MASK) * WORD + words[word + MOD_REVISION_LOW]!;
  row.createRevision = (createHighAndVersionHigh & HIGH_MASK) * WORD + words[word + CREATE_REVISION_LOW]!;
  row.version = (createHighAndVersionHigh >>> HIGH_BITS) * WORD + words[word + VERSION_LOW]!;
  row.lease = leaseAt(block, word, row.lease);
  return Math.ceil(size / UNIT_BYTES) * UNIT_BYTES;
}

/** Completes `row` with what follows the head of a checked version: the positions of its key and value, and its content type. */
function readBody(block: Block, word: number, row: VersionRow): void {
  const { words, bytes } = block;
  const keyLengthAndFlags = words[word + KEY_LENGTH_AND_FLAGS]!;
  row.keyAt = word * WORD_BYTES + HEAD_BYTES;
  row.keyEnd = row.keyAt + (keyLengthAndFlags & KEY_LENGTH_MASK);
  row.valueAt = row.keyEnd;
  row.valueEnd = row.valueAt + words[word + VALUE_LENGTH]!;
  const leaseLength = words[word + MOD_REVISION_HIGH_AND_LEASE_LENGTH]! >>> HIGH_BITS;
  const typeAt = row.valueEnd + leaseLength + TYPE_LENGTH_BYTES;
  row.contentType = (keyLengthAndFlags & TYPED) === 0 ? undefined : bytesFrom(bytes, typeAt, typeAt + typeLengthAt(block, word));
}

/**
 * Passes the versions of a frame one by one to a sink that cannot load them in bulk, because it does not store versions in blocks.
 * @param sink returns an error description, or null to continue
 * @returns the number of versions, or an error description
 */
export function passCopiedVersions(frame: Uint8Array, sink: { version(row: VersionRow): string | null }): number | string {
  const block = new Block(frame.length);
  block.bytes.set(frame);
  const row = new VersionRow();
  row.within(block.bytes);
  const endWord = frame.length / WORD_BYTES;
  let count = 0;
  for (let word = 0; word < endWord; count++) {
    const size = readCopiedVersion(block, word, endWord, row);
    if (size === 0) return TRUNCATED_VERSION;
    readBody(block, word, row);
    const fault = sink.version(row);
    if (fault !== null) return fault;
    word += size / WORD_BYTES;
  }
  return count;
}
