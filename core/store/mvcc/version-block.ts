/**
 * The layout of versions in a block. See version-blocks.ts.
 *
 *     word 0   modification revision, low 32 bits             word 5   hash of the version, see `versionHash`
 *          1   creation revision, low 32 bits                      6   previous version of the key, or 0
 *          2   number of the version, low 32 bits                  7   next version of the key, or 0
 *          3   high bits of word 0; length of the lease            8   length of the key; flags
 *          4   high bits of word 1 and 2                           9   length of the value
 *     then the key, the value, the lease, and the content type after its length
 *
 * Snapshots of members contain versions in this form too (copied-versions.ts), so it cannot change without a new snapshot format.
 *
 * One command can delete all keys, and copying their names would take seconds. So in memory, but never in a snapshot, a tombstone
 * may *borrow* the key of the previous version, which compaction frees together with it. Its own key is then empty, and word 5 has the length.
 */
import { type Bytes, EMPTY, bytesFrom, viewOf, writeBytes } from "../../bytes/bytes.ts";
import { freeMemory } from "../../bytes/free-memory.ts";
import { newMemory } from "../../bytes/large-memory.ts";
import { assert } from "../../invariant.ts";
import { type KeyValue, type LeaseId, NO_LEASE, type SortTarget } from "../command.ts";
import type { WithoutValues } from "../version-store-port.ts";
import { SHARED_VALUE_BYTES, type ValueMemory, sharedValue } from "./shared-values.ts";
import { HASH_SEED, type VersionNumbers, finishHash, hashNumber, hashPart, makeTombstone, makeVersion } from "./version.ts";

/** A reference to a version: the number of its block, and its offset there in units of eight bytes. Never 0. */
export type VersionRef = number;

/** The null reference. */
export const NO_REF: VersionRef = 0;

/** Positions are multiples of this. */
export const UNIT_BITS = 3;
export const UNIT_BYTES = 1 << UNIT_BITS;
/** The largest block has this number of positions. */
export const POSITION_BITS = 22;
export const POSITIONS = 2 ** POSITION_BITS;
export const POSITION_MASK = POSITIONS - 1;
/**
 * Blocks of this size go back to the system as soon as they are freed. Smaller ones often do not, because the C library keeps their memory
 * (glibc, for everything below 32 MiB).
 */
export const BLOCK_BYTES_MAX = 1 << (POSITION_BITS + UNIT_BITS);

export const HEAD_WORDS = 10;
export const HEAD_BYTES = HEAD_WORDS * 4;
export const TYPE_LENGTH_BYTES = 4;
export const HIGH_BITS = 21;
export const HIGH_MASK = (1 << HIGH_BITS) - 1;
/** Maximum length of the id of a lease. Those in use have up to 20 characters. */
export const LEASE_LENGTH_MAX = (1 << (32 - HIGH_BITS)) - 1;
export const WORD = 2 ** 32;
/** Maximum number of a version of a key. */
export const VERSION_MAX = 2 ** (64 - HIGH_BITS) - 1;
export const KEY_LENGTH_MASK = 0x3fff_ffff;
export const TYPED = 0x4000_0000;
export const REMOVED = 0x8000_0000;
/** The word with the length of a borrowed key. */
export const BORROWED_LENGTH = 5;

/** Beyond this many equal bytes, comparing strings is faster. */
const COMPARED_BYTES_MAX = 16;
const CHUNK_BYTES = 32 * 1024;

let blocksMade = 0;

/** An append-only buffer of versions. Only their links, hashes and `REMOVED` flags are overwritten. */
export class Block implements ValueMemory {
  readonly serial = ++blocksMade;
  readonly words: Uint32Array;
  readonly bytes: Uint8Array;
  readonly view: DataView;
  /** Number of bytes written. */
  end = 0;
  /** Number of bytes of versions that exist. */
  used = 0;
  /** Whether a `LazyVersions` list may read the block after it is freed. */
  isRetained = false;

  constructor(bytes: number) {
    const memory = newMemory(bytes);
    this.words = new Uint32Array(memory);
    this.bytes = viewOf(memory);
    this.view = new DataView(memory);
  }

  /** Frees the memory without waiting for garbage collection, where possible. */
  free(): void {
    if (this.isRetained) return;
    freeMemory(this.words.buffer);
  }
}

/** All fields of a version except key and value. */
export interface VersionMetadata extends VersionNumbers {
  readonly lease: LeaseId;
  readonly contentType?: Bytes | undefined;
}

/** The bytes that a version needs in a block, before they are rounded up. */
export function sizeOf({ lease, contentType }: VersionMetadata, keyLength: number, valueLength: number): number {
  const typeLength = contentType === undefined ? 0 : TYPE_LENGTH_BYTES + contentType.length;
  return HEAD_BYTES + keyLength + valueLength + (lease === NO_LEASE ? 0 : lease.length) + typeLength;
}

/** The bits of a number above the lowest 32, mostly without a division. */
const highWord = (value: number): number => (value < WORD ? 0 : Math.floor(value / WORD));

/** Writes a version from this word on, except for its key, its value, its hash and its links. */
export function writeVersionHead({ words, bytes }: Block, word: number, kv: VersionMetadata, keyLength: number, valueLength: number): void {
  const { modRevision, createRevision, version, lease, contentType } = kv;
  const leaseLength = lease === NO_LEASE ? 0 : lease.length;
  assert(leaseLength <= LEASE_LENGTH_MAX, () => `the id of a lease has ${leaseLength} characters`);
  assert(
    version <= VERSION_MAX && createRevision <= modRevision,
    () => `version ${version} was written at ${modRevision}, before ${createRevision}`,
  );
  // An element of the array takes the low 32 bits of a number.
  words[word] = modRevision;
  words[word + 1] = createRevision;
  words[word + 2] = version;
  words[word + 3] = highWord(modRevision) | (leaseLength << HIGH_BITS);
  words[word + 4] = highWord(createRevision) | (highWord(version) << HIGH_BITS);
  words[word + 8] = keyLength | (contentType === undefined ? 0 : TYPED);
  words[word + 9] = valueLength;
  let at = ((word + HEAD_WORDS) << 2) + keyLength + valueLength;
  if (leaseLength > 0) writeBytes(lease as string as Bytes, bytes, at);
  if (contentType === undefined) return;
  at += leaseLength;
  for (let byte = 0; byte < TYPE_LENGTH_BYTES; byte++) bytes[at + byte] = contentType.length >>> (8 * byte);
  writeBytes(contentType, bytes, at + TYPE_LENGTH_BYTES);
}

/** Length of the key that the version at this word borrows; 0 if it has its own. */
export function borrowedAt({ words }: Block, word: number): number {
  const isBare = (words[word + 8]! & KEY_LENGTH_MASK) === 0 && words[word + 2] === 0 && words[word + 4] === 0;
  return isBare ? words[word + BORROWED_LENGTH]! : 0;
}

/** Reads the version that begins at this word. @param known its key, if the caller has it. Required if that is borrowed */
export function versionAt(block: Block, word: number, known?: Bytes, keyOnly: WithoutValues = false): KeyValue {
  const { words, bytes } = block;
  const keyAt = (word + HEAD_WORDS) << 2;
  const valueAt = keyAt + (words[word + 8]! & KEY_LENGTH_MASK);
  const key = known ?? bytesFrom(bytes, keyAt, valueAt);
  const modRevision = (words[word + 3]! & HIGH_MASK) * WORD + words[word]!;
  const version = (words[word + 4]! >>> HIGH_BITS) * WORD + words[word + 2]!;
  if (version === 0) return makeTombstone(key, modRevision);
  const createRevision = (words[word + 4]! & HIGH_MASK) * WORD + words[word + 1]!;
  const valueEnd = valueAt + words[word + 9]!;
  const value = keyOnly === true || valueEnd === valueAt ? EMPTY : valueIn(block, valueAt, valueEnd, keyOnly);
  const lease = leaseAt(block, word);
  if ((words[word + 8]! & TYPED) === 0) return makeVersion(key, value, createRevision, modRevision, version, lease);
  const typeAt = valueEnd + (words[word + 3]! >>> HIGH_BITS) + TYPE_LENGTH_BYTES;
  const contentType = bytesFrom(bytes, typeAt, typeAt + typeLengthAt(block, word));
  return makeVersion(key, value, createRevision, modRevision, version, lease, contentType);
}

/** Copying a shorter value is as fast as creating a placeholder. */
const PLACEHOLDER_BYTES = 1_024;

function valueIn(block: Block, from: number, to: number, keyOnly: false | "sized"): Bytes {
  // Engines represent a repeated string as a small rope, and flatten it only when it is read.
  if (keyOnly === "sized" && to - from >= PLACEHOLDER_BYTES) return " ".repeat(to - from) as Bytes;
  return to - from < SHARED_VALUE_BYTES ? bytesFrom(block.bytes, from, to) : sharedValue(block, from, to);
}

/** Reads one field of the version that begins at this word. */
export function fieldAt({ words, bytes }: Block, word: number, field: SortTarget): number | Bytes {
  if (field === "mod") return (words[word + 3]! & HIGH_MASK) * WORD + words[word]!;
  if (field === "create") return (words[word + 4]! & HIGH_MASK) * WORD + words[word + 1]!;
  if (field === "version") return (words[word + 4]! >>> HIGH_BITS) * WORD + words[word + 2]!;
  const keyAt = (word + HEAD_WORDS) << 2;
  const valueAt = keyAt + (words[word + 8]! & KEY_LENGTH_MASK);
  return field === "key" ? bytesFrom(bytes, keyAt, valueAt) : bytesFrom(bytes, valueAt, valueAt + words[word + 9]!);
}

/** Compares such a field with another one, mostly without reading it. @returns a number below, above or equal to 0 */
export function compareFieldAt(block: Block, word: number, field: SortTarget, other: number | Bytes): number {
  if (typeof other === "number") return (fieldAt(block, word, field) as number) - other;
  if (field === "value") {
    const { words, bytes } = block;
    const from = ((word + HEAD_WORDS) << 2) + (words[word + 8]! & KEY_LENGTH_MASK);
    const length = Math.min(words[word + 9]!, other.length, COMPARED_BYTES_MAX);
    for (let at = 0; at < length; at++) if (bytes[from + at] !== other.charCodeAt(at)) return bytes[from + at]! - other.charCodeAt(at);
    if (length < COMPARED_BYTES_MAX) return words[word + 9]! - other.length;
    // Compare in chunks, because large strings need fresh memory.
    const common = Math.min(words[word + 9]!, other.length);
    for (let at = 0; at < common; at += CHUNK_BYTES) {
      const end = Math.min(at + CHUNK_BYTES, common);
      const order = textOrder(bytesFrom(bytes, from + at, from + end), other.slice(at, end) as Bytes);
      if (order !== 0) return order;
    }
    return words[word + 9]! - other.length;
  }
  return textOrder(fieldAt(block, word, field) as Bytes, other);
}

const textOrder = (one: Bytes, other: Bytes): number => (one === other ? 0 : one < other ? -1 : 1);

/** Computes `versionHash` of the version at this word without decoding it. */
export function hashAt(block: Block, word: number): number {
  const { words, view } = block;
  const keyAt = (word + HEAD_WORDS) << 2;
  const valueAt = keyAt + (words[word + 8]! & KEY_LENGTH_MASK);
  return hashAfter(hashPart(hashPart(HASH_SEED, view, keyAt, valueAt), view, valueAt, valueAt + words[word + 9]!), block, word);
}

/** Completes the hash of a version. @param hash the hash of its key and value */
export function hashAfter(hash: number, block: Block, word: number): number {
  const { words, view } = block;
  const valueEnd = ((word + HEAD_WORDS) << 2) + (words[word + 8]! & KEY_LENGTH_MASK) + words[word + 9]!;
  const leaseEnd = valueEnd + (words[word + 3]! >>> HIGH_BITS);
  let h = hash;
  h = hashNumber(h, (words[word + 4]! & HIGH_MASK) * WORD + words[word + 1]!);
  h = hashNumber(h, (words[word + 3]! & HIGH_MASK) * WORD + words[word]!);
  h = hashNumber(h, (words[word + 4]! >>> HIGH_BITS) * WORD + words[word + 2]!);
  if ((words[word + 8]! & TYPED) !== 0) {
    const from = leaseEnd + TYPE_LENGTH_BYTES;
    h = hashPart(h, view, from, from + typeLengthAt(block, word));
  }
  return finishHash(leaseEnd === valueEnd ? h : hashPart(h, view, valueEnd, leaseEnd));
}

/** The words at which the versions in a block begin, except those that were removed. */
export function* versionsIn(block: Block): Iterable<number> {
  for (let word = 0; word < block.end >>> 2; word += sizeAt(block, word) >>> 2) if ((block.words[word + 8]! & REMOVED) === 0) yield word;
}

/** Total size of a block's versions, except removed ones. */
export function usedIn(block: Block): number {
  let bytes = 0;
  for (const word of versionsIn(block)) bytes += sizeAt(block, word);
  return bytes;
}

/** The lease of the version that begins at this word. @param likely returned if equal, to avoid allocating a string */
export function leaseAt({ words, bytes }: Block, word: number, likely = NO_LEASE): LeaseId {
  const length = words[word + 3]! >>> HIGH_BITS;
  if (length === 0) return NO_LEASE;
  const at = ((word + HEAD_WORDS) << 2) + (words[word + 8]! & KEY_LENGTH_MASK) + words[word + 9]!;
  let same = likely.length === length ? 0 : -1;
  while (same >= 0 && same < length) same = likely.charCodeAt(same) === bytes[at + same] ? same + 1 : -1;
  return same === length ? likely : (bytesFrom(bytes, at, at + length) as string as LeaseId);
}

/** Length of the content type of the version that begins at this word. */
export function typeLengthAt({ words, bytes }: Block, word: number): number {
  if ((words[word + 8]! & TYPED) === 0) return 0;
  const leaseLength = words[word + 3]! >>> HIGH_BITS;
  const at = ((word + HEAD_WORDS) << 2) + (words[word + 8]! & KEY_LENGTH_MASK) + words[word + 9]! + leaseLength;
  let length = 0;
  for (let byte = TYPE_LENGTH_BYTES - 1; byte >= 0; byte--) length = length * 256 + bytes[at + byte]!;
  return length;
}

/** Size in a block of the version that begins at this word. */
export function sizeAt(block: Block, word: number): number {
  const { words } = block;
  const leaseLength = words[word + 3]! >>> HIGH_BITS;
  const typeLength = (words[word + 8]! & TYPED) === 0 ? 0 : TYPE_LENGTH_BYTES + typeLengthAt(block, word);
  const bytes = HEAD_BYTES + (words[word + 8]! & KEY_LENGTH_MASK) + words[word + 9]! + leaseLength + typeLength;
  return (bytes + UNIT_BYTES - 1) & -UNIT_BYTES;
}
