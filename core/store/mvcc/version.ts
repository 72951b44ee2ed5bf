/**
 * Creates, measures and hashes versions of keys. All KeyValues are created here, so that V8 gives them the same hidden class. Those with a
 * content type have a class of their own, which saves memory for all others.
 */
import { type Bytes, EMPTY, UTF8_BYTES_MAX, fromUint8Array, viewOf, writeUtf8 } from "../../bytes/bytes.ts";
import { type KeyValue, type LeaseId, NO_LEASE } from "../command.ts";

/**
 * Memory used by a version in addition to its key and value: the object, string headers, and its entries in the index and the revision log.
 */
export const VERSION_OVERHEAD_BYTES = 128;

/** A value, or a view into the buffer that it was read from, which avoids an intermediate copy of long values. */
export type Content = Bytes | Uint8Array;

/** A version of a key that was read from a file. */
export interface ReadVersion extends Omit<KeyValue, "value"> {
  readonly value: Content;
}

/** Creates a version of a key. */
export function makeVersion(
  key: Bytes,
  value: Bytes,
  createRevision: number,
  modRevision: number,
  version: number,
  lease: LeaseId,
  contentType?: Bytes,
): KeyValue {
  return readVersionOf(key, value, createRevision, modRevision, version, lease, contentType) as KeyValue;
}

/** Like `makeVersion`, for a version read from a file. */
export function readVersionOf(
  key: Bytes,
  value: Content,
  createRevision: number,
  modRevision: number,
  version: number,
  lease: LeaseId,
  contentType?: Bytes,
): ReadVersion {
  if (contentType !== undefined) return { key, value, createRevision, modRevision, version, lease, contentType };
  return { key, value, createRevision, modRevision, version, lease };
}

/** Creates the version that marks a key as deleted. */
export function makeTombstone(key: Bytes, modRevision: number): KeyValue {
  return makeVersion(key, EMPTY, 0, modRevision, 0, NO_LEASE);
}

export const isLive = (kv: Pick<KeyValue, "version">): boolean => kv.version > 0;

export const versionBytes = (kv: ReadVersion): number =>
  kv.key.length + kv.value.length + (kv.contentType === undefined ? 0 : kv.contentType.length) + VERSION_OVERHEAD_BYTES;

/** Mixes four bytes into a hash (one round of MurmurHash3; Appleby, public domain). */
function mix(hash: number, word: number): number {
  let k = Math.imul(word, 0xcc9e2d51);
  k = (k << 15) | (k >>> 17);
  const h = hash ^ Math.imul(k, 0x1b873593);
  return (Math.imul((h << 13) | (h >>> 19), 5) + 0xe6546b64) | 0;
}

/** From this length on, encoding the string and reading whole words is faster than reading single characters. */
const LONG = 64;
/** The non-ASCII bit of each byte in a word. */
const HIGH_BITS_OF_BYTES = 0x8080_8080;
/** Initial value of a version's hash. */
export const HASH_SEED = 0x51ed270b;
/** Long strings are hashed in chunks of up to this many bytes, cut at character boundaries. Each chunk's length is part of the hash. */
const CHUNK_BYTES = 16 * 1024;
// Scratch buffer, only used within a single call. Created lazily, because the runtime chooses its type (see `useCopier`).
let scratch = new Uint8Array(0);
let scratchView = new DataView(scratch.buffer);

function makeScratch(): void {
  scratch = viewOf(new ArrayBuffer(CHUNK_BYTES * UTF8_BYTES_MAX)) as Uint8Array<ArrayBuffer>;
  scratchView = new DataView(scratch.buffer);
}

/** Adds the bytes of a string and its length to a 32-bit hash. */
export function hashBytes(hash: number, bytes: string): number {
  return bytes.length < LONG ? hashShort(hash, bytes) : hashLong(hash, bytes);
}

function hashShort(hash: number, bytes: string): number {
  const { length } = bytes;
  let h = hash;
  let at = 0;
  for (; at + 3 < length; at += 4) {
    const word =
      bytes.charCodeAt(at) | (bytes.charCodeAt(at + 1) << 8) | (bytes.charCodeAt(at + 2) << 16) | (bytes.charCodeAt(at + 3) << 24);
    h = mix(h, word);
  }
  let rest = length;
  for (; at < length; at++) rest = Math.imul(rest, 257) + bytes.charCodeAt(at);
  return mix(h, rest);
}

/** Hashes the string as UTF-8, which is different for different byte strings. */
function hashLong(hash: number, bytes: string): number {
  if (scratch.length === 0) makeScratch();
  let h = hash;
  for (let left = bytes; left.length > 0;) {
    const next = left.length > CHUNK_BYTES ? left.slice(0, CHUNK_BYTES) : left;
    const encoded = writeUtf8(next, scratch);
    const end = encoded > CHUNK_BYTES ? characterEnd(CHUNK_BYTES) : encoded;
    let at = 0;
    for (; at + 3 < end; at += 4) h = mix(h, scratchView.getInt32(at, true));
    let rest = end;
    for (; at < end; at++) rest = Math.imul(rest, 257) + scratch[at]!;
    h = mix(h, rest);
    left = left.slice(end === encoded ? next.length : lengthOf(end));
  }
  return mix(h, bytes.length);
}

/** The last character boundary up to `end` in the scratch buffer. */
function characterEnd(end: number): number {
  let at = end;
  while ((scratch[at]! & 0xc0) === 0x80) at--;
  return at;
}

/** Length of the string that was encoded as the first bytes of the scratch memory. */
function lengthOf(end: number): number {
  let length = 0;
  for (let at = 0; at < end; at++) {
    const byte = scratch[at]!;
    if ((byte & 0xc0) !== 0x80) length += byte < 0xf0 ? 1 : 2;
  }
  return length;
}

/** Like `hashBytes`, for a string or an array of the same bytes. */
function hashContent(hash: number, content: Content): number {
  if (typeof content === "string") return hashBytes(hash, content);
  return hashPart(hash, new DataView(content.buffer, content.byteOffset, content.length), 0, content.length);
}

/** Adds a safe integer to a 32-bit hash. */
export function hashNumber(hash: number, value: number): number {
  return mix(mix(hash, value | 0), Math.floor(value / 0x1_0000_0000));
}

/** Completes a hash, so that each bit of the input affects all bits of the output (the finalizer of MurmurHash3). */
export function finishHash(hash: number): number {
  let h = hash ^ (hash >>> 16);
  h = Math.imul(h, 0x85ebca6b);
  h ^= h >>> 13;
  h = Math.imul(h, 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}

/** Whether `hashWords` has seen a non-ASCII byte. Callers that read it must reset it first. */
let hasHighBits = false;

/**
 * Adds whole words to a hash. V8 optimises this loop much better if the hash is known to be an integer on entry and the loop does nothing
 * else.
 */
function hashWords(hash: number, bytes: DataView, from: number, to: number): number {
  let h = hash | 0;
  let seen = 0;
  for (let at = from; at < to; at += 4) {
    const word = bytes.getInt32(at, true);
    seen |= word;
    h = mix(h, word);
  }
  if ((seen & HIGH_BITS_OF_BYTES) !== 0) hasHighBits = true;
  return h;
}

/** Like `hashWords`, but also writes each word to `copy`, at its offset plus `shift`. */
function copyWords(hash: number, bytes: DataView, from: number, to: number, copy: DataView, shift: number): number {
  let h = hash | 0;
  let seen = 0;
  for (let at = from; at < to; at += 4) {
    const word = bytes.getInt32(at, true);
    copy.setInt32(at + shift, word, true);
    seen |= word;
    h = mix(h, word);
  }
  if ((seen & HIGH_BITS_OF_BYTES) !== 0) hasHighBits = true;
  return h;
}

/** From this length on, copying bytes to an aligned buffer is faster than reading them in place. */
const COPIED_BYTES_MIN = 1024;

/**
 * Like `hashBytes` for the bytes [from, to), without creating a string.
 * @param copy if given, also receives the bytes at `copyAt`, which is faster than a separate pass
 */
export function hashPart(hash: number, bytes: DataView, from: number, to: number, copy: DataView | null = null, copyAt = 0): number {
  const length = to - from;
  if (length >= COPIED_BYTES_MIN) {
    if (copy !== null)
      new Uint8Array(copy.buffer, copy.byteOffset + copyAt, length).set(new Uint8Array(bytes.buffer, bytes.byteOffset + from, length));
    return hashAsUtf8(hash, bytes, from, to);
  }
  const shift = copyAt - from;
  const end = to - (length & 3);
  hasHighBits = false;
  const h = copy === null ? hashWords(hash, bytes, from, end) : copyWords(hash, bytes, from, end, copy, shift);
  let rest = length;
  for (let at = end; at < to; at++) {
    const byte = bytes.getUint8(at);
    if (copy !== null) copy.setUint8(at + shift, byte);
    if (byte > 127) hasHighBits = true;
    rest = Math.imul(rest, 257) + byte;
  }
  if (length < LONG) return mix(h, rest);
  // Only ASCII is the same in UTF-8.
  return hasHighBits ? hashAsUtf8(hash, bytes, from, to) : mix(mix(h, rest), length);
}

/** The UTF-8 of each byte as a character: one or two bytes, the first one lowest. */
const UTF8_OF_BYTES = Int32Array.from({ length: 256 }, (_, byte) =>
  byte < 128 ? byte : 0xc0 | (byte >>> 6) | ((0x80 | (byte & 0x3f)) << 8),
);
// Only used within a single call.
const chunk = new Uint8Array(CHUNK_BYTES);
const chunkWords = new Int32Array(chunk.buffer);
const isLittleEndian = new Uint8Array(Int32Array.of(1).buffer)[0] === 1;

/**
 * Hashes the bytes [from, to) as `hashLong` would hash their string. The UTF-8 is never materialised: bytes that do not fill a word are
 * carried over to the next step.
 */
function hashAsUtf8(hash: number, bytes: DataView, from: number, to: number): number {
  if (!isLittleEndian) return hashLong(hash, fromUint8Array(new Uint8Array(bytes.buffer, bytes.byteOffset + from, to - from)));
  // No destructuring, which allocates arrays in unoptimised code.
  const utf8 = UTF8_OF_BYTES;
  const given = chunk;
  const words = chunkWords;
  let h = hash;
  for (let at = from; at < to;) {
    const length = Math.min(to - at, CHUNK_BYTES);
    given.set(new Uint8Array(bytes.buffer, bytes.byteOffset + at, length));
    const end = length & ~3;
    let read = 0;
    for (; read < end; read += 4) {
      const word = words[read >>> 2]!;
      if ((word & HIGH_BITS_OF_BYTES) !== 0) break;
      h = mix(h, word);
    }
    let encoded = read;
    let carried = 0;
    let bits = 0;
    for (; read < end && encoded <= CHUNK_BYTES - 8; read += 4) {
      const word = words[read >>> 2]!;
      if ((word & HIGH_BITS_OF_BYTES) === 0) {
        h = mix(h, carried | (word << bits));
        carried = (word >>> 1) >>> (31 - bits); // shifting by 32 would shift by 0
        encoded += 4;
        continue;
      }
      const first = (word >>> 4) & 8;
      const third = (word >>> 20) & 8;
      const low = utf8[word & 255]! | (utf8[(word >>> 8) & 255]! << (8 + first));
      const high = utf8[(word >>> 16) & 255]! | (utf8[word >>> 24]! << (8 + third));
      const lowBits = 16 + first + ((word >>> 12) & 8);
      const highBits = 16 + third + ((word >>> 28) & 8);
      carried |= low << bits;
      let filled = bits + lowBits;
      if (filled >= 32) {
        h = mix(h, carried);
        carried = (low >>> 1) >>> (31 - bits);
        filled -= 32;
      }
      carried |= high << filled;
      bits = filled + highBits;
      if (bits >= 32) {
        h = mix(h, carried);
        carried = (high >>> 1) >>> (31 - filled);
        bits -= 32;
      }
      encoded += (lowBits + highBits) >>> 3;
    }
    for (; read < length; read++) {
      const byte = given[read]!;
      const size = 1 + (byte >>> 7);
      if (encoded + size > CHUNK_BYTES) break;
      encoded += size;
      const one = utf8[byte]!;
      carried |= one << bits;
      if (bits + 8 * size < 32) bits += 8 * size;
      else {
        h = mix(h, carried);
        carried = (one >>> 1) >>> (31 - bits);
        bits += 8 * size - 32;
      }
    }
    let rest = encoded;
    for (let shift = 0; shift < bits; shift += 8) rest = Math.imul(rest, 257) + ((carried >>> shift) & 255);
    h = mix(h, rest);
    at += read;
  }
  return mix(h, to - from);
}

export type VersionNumbers = Pick<KeyValue, "createRevision" | "modRevision" | "version">;

/** A version with the offsets of its key and value in a buffer. */
export interface StoredVersion extends VersionNumbers, Pick<KeyValue, "lease"> {
  readonly view: DataView;
  readonly keyAt: number;
  readonly keyEnd: number;
  readonly valueAt: number;
  readonly valueEnd: number;
}

/** `versionHash` of an undecoded version without a content type. */
export function storedVersionHash(stored: StoredVersion, lease: LeaseId): number {
  const { view, keyAt, keyEnd, valueAt, valueEnd } = stored;
  const h = hashPart(hashPart(HASH_SEED, view, keyAt, keyEnd), view, valueAt, valueEnd);
  return hashFields(h, stored, lease, undefined);
}

/** 32-bit hash of a version with all its fields. Sums of these hashes do not depend on the order. */
export function versionHash(kv: ReadVersion): number {
  return hashFields(hashContent(hashBytes(HASH_SEED, kv.key), kv.value), kv, kv.lease, kv.contentType);
}

function hashFields(hash: number, kv: VersionNumbers, lease: LeaseId, contentType: Bytes | undefined): number {
  let h = hash;
  h = hashNumber(h, kv.createRevision);
  h = hashNumber(h, kv.modRevision);
  h = hashNumber(h, kv.version);
  if (contentType !== undefined) h = hashBytes(h, contentType);
  return finishHash(lease === NO_LEASE ? h : hashBytes(h, lease));
}
