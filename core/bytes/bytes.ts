/**
 * Byte strings: JavaScript strings with char codes from 0 to 255, one for each byte. V8 stores them with one byte per character and
 * compares and hashes them natively, and `<` is exactly etcd's byte order. They are converted only once, where data enters or leaves the
 * process.
 */

/**
 * A string of char codes from 0 to 255. Only the functions in this directory create values of this type, so that text cannot be mistaken
 * for bytes.
 */
export type Bytes = string & { readonly __bytes: true };

export const EMPTY = "" as Bytes;

/** A single zero byte. As the end of a range, it means the end of the keyspace. */
export const ZERO = "\0" as Bytes;

/** Converts literals and other strings that are known to be ASCII, without a check. */
export function ascii(text: string): Bytes {
  return text as Bytes;
}

/** V8 copies shorter substrings instead of referencing their parent. */
const SLICED_MIN = 13;

/** Detaches a substring from its parent string, such as a whole request, which it would otherwise retain. */
export function standalone(bytes: Bytes): Bytes {
  return bytes.length < SLICED_MIN ? bytes : ([bytes[0], bytes.slice(1)].join("") as Bytes);
}

/** The first key after `key`. */
export function successor(key: Bytes): Bytes {
  return (key + "\0") as Bytes;
}

/**
 * The exclusive end of the range of all keys that begin with `prefix`. This is `ZERO`, the end of the keyspace, if the prefix is empty or
 * consists of 0xff bytes only. etcd's clients use the same rule.
 */
export function prefixEnd(prefix: Bytes): Bytes {
  for (let at = prefix.length - 1; at >= 0; at--) {
    const code = prefix.charCodeAt(at);
    if (code < 255) return (prefix.slice(0, at) + String.fromCharCode(code + 1)) as Bytes;
  }
  return ZERO;
}

/** Converts to a new array. */
export function toUint8Array(bytes: Bytes): Uint8Array<ArrayBuffer> {
  const out = new Uint8Array(bytes.length);
  for (let at = 0; at < bytes.length; at++) out[at] = bytes.charCodeAt(at);
  return out;
}

/** Converts a whole array. */
export function fromUint8Array(data: Uint8Array): Bytes {
  return bytesFrom(data, 0, data.length);
}

/** Maximum number of UTF-8 bytes per UTF-16 code unit. */
export const UTF8_BYTES_MAX = 3;

/** Copies byte strings out of memory and into it. */
export interface BytesCopier {
  /** Returns the kind of view on which the other functions are fastest. They also accept any other Uint8Array. */
  readonly view: (memory: ArrayBuffer) => Uint8Array;
  /** Returns the bytes [from, to) as a flat string of its own. */
  readonly read: (data: Uint8Array, from: number, to: number) => string;
  /** Writes the whole string. The array must be large enough. */
  readonly write: (text: string, data: Uint8Array, at: number) => void;
  /** Writes the string as UTF-8 at offset 0. The array must have `UTF8_BYTES_MAX` bytes per code unit. @returns bytes written */
  readonly writeUtf8: (text: string, data: Uint8Array) => number;
}

/** Maximum number of arguments in one call, well below the limit of every engine. */
const CHUNK = 8192;
const decoder = new TextDecoder();
const encoder = /* @__PURE__ */ new TextEncoder();

function portableView(memory: ArrayBuffer): Uint8Array {
  return new Uint8Array(memory);
}

function portableRead(data: Uint8Array, from: number, to: number): string {
  let high = 0;
  for (let at = from; at < to; at++) high |= data[at]!;
  if (high < 128) return decoder.decode(data.subarray(from, to));
  let out = "";
  for (let at = from; at < to; at += CHUNK) {
    out += String.fromCharCode.apply(null, data.subarray(at, Math.min(to, at + CHUNK)) as unknown as number[]);
  }
  return out;
}

function portableWrite(text: string, data: Uint8Array, at: number): void {
  const { length } = text;
  // UTF-8 is identical only for ASCII. Other characters need more bytes, so the encoder then stops early.
  if (encoder.encodeInto(text, data.subarray(at, at + length)).read === length) return;
  for (let index = 0; index < length; index++) data[at + index] = text.charCodeAt(index);
}

function portableWriteUtf8(text: string, data: Uint8Array): number {
  return encoder.encodeInto(text, data).written;
}

/** Works on every runtime: text codecs convert ASCII, which is fastest, and loops convert everything else. */
export const PORTABLE_COPIER: BytesCopier = { view: portableView, read: portableRead, write: portableWrite, writeUtf8: portableWriteUtf8 };

// Separate variables, so that bundlers can tree-shake unused functions.
let view: BytesCopier["view"] = portableView;
let read: BytesCopier["read"] = portableRead;
let write: BytesCopier["write"] = portableWrite;
let utf8: BytesCopier["writeUtf8"] = portableWriteUtf8;

/** Replaces the portable copier with a faster native one. Called when a runtime starts. */
export function useCopier(faster: BytesCopier): void {
  ({ view, read, write, writeUtf8: utf8 } = faster);
}

/** Returns a view of memory for byte strings that are read and written often. */
export function viewOf(memory: ArrayBuffer): Uint8Array {
  return view(memory);
}

/** Up to this length, V8 concatenates into a flat string, which is faster than any native call. */
const SHORT = 12;

/** Converts the bytes [from, to) of an array to a flat string of its own. */
export function bytesFrom(data: Uint8Array, from: number, to: number): Bytes {
  if (to - from > SHORT) return read(data, from, to) as Bytes;
  let out = "";
  for (let at = from; at < to; at++) out += String.fromCharCode(data[at]!);
  return out as Bytes;
}

/** See `BytesCopier.writeUtf8`. */
export function writeUtf8(text: string, data: Uint8Array): number {
  return utf8(text, data);
}

/** From this length on, a native call is faster than a loop over the characters. */
const LONG = 48;

/** Writes a byte string at offset `at`. The array must be large enough. */
export function writeBytes(text: Bytes, data: Uint8Array, at: number): void {
  if (text.length >= LONG) write(text, data, at);
  else for (let index = 0; index < text.length; index++) data[at + index] = text.charCodeAt(index);
}

/** @internal Like `toUint8Array`, but much faster for long strings. `toUint8Array` has no dependencies, which keeps the client small. */
export function copyOf(bytes: Bytes): Uint8Array<ArrayBuffer> {
  const out = new Uint8Array(bytes.length);
  writeBytes(bytes, viewOf(out.buffer), 0);
  return out;
}

/** @internal V8 hashes a longer string by its length alone, so that a map or set compares it with all others of that length. */
export const HASHED_MAX = 16_383;
