/**
 * The part of MessagePack (https://github.com/msgpack/msgpack/blob/master/spec.md) that commands and snapshots use: nil, booleans, safe
 * integers, doubles, byte strings (`bin`) and arrays. Values are written and read one by one, in an order that both sides know. This
 * creates no intermediate objects, and byte strings are not converted to Uint8Arrays.
 */
import { QuorateError } from "../errors.ts";
import { type Bytes, EMPTY, bytesFrom, viewOf, writeBytes } from "./bytes.ts";
import type { SlabAllocator } from "./slab-allocator.ts";
import { copyPart } from "./copy-part.ts";

const TWO_32 = 0x1_0000_0000;

/** The data is truncated, damaged or in a different format. */
export function errMalformed(what: string): QuorateError {
  return new QuorateError("dataLoss", "malformed", `malformed data: ${what}`);
}

/** A result is copied if the unused part of its buffer exceeds these bytes plus this fraction of its length. */
const WASTE_BYTES = 256;
const WASTE_PART = 1 / 8;

/** From this size on, buffers use `viewOf`, which speeds up writing byte strings. For smaller ones, it costs more than it saves. */
const LARGE_BYTES = 4 * 1024;

const memoryOf = (bytes: number): Uint8Array<ArrayBuffer> =>
  bytes < LARGE_BYTES ? new Uint8Array(bytes) : (viewOf(new ArrayBuffer(bytes)) as Uint8Array<ArrayBuffer>);

/** Writes values into a growing buffer. */
export class MsgpackWriter {
  #data: Uint8Array<ArrayBuffer>;
  #length = 0;
  /** Contains `#data`; null if that has a buffer of its own. */
  #slabs: SlabAllocator | null = null;
  /** View of `#data`, created lazily. */
  #view: DataView | null = null;

  /**
   * @param capacity estimated size in bytes; the buffer grows if necessary
   * @param slabs allocator for small results
   */
  constructor(capacity: number, slabs?: SlabAllocator) {
    const space = slabs?.reserve(capacity);
    if (space !== undefined) this.#slabs = slabs!;
    this.#data = space ?? memoryOf(capacity);
  }

  get length(): number {
    return this.#length;
  }

  /** Returns the written data. The writer must not be used afterwards. */
  finish(): Uint8Array<ArrayBuffer> {
    const [data, length] = [this.#data, this.#length];
    if (this.#slabs !== null) return this.#slabs.take(length);
    // The log holds its entries in memory, and a view retains its whole buffer.
    const isWasteful = data.length - length > WASTE_BYTES + length * WASTE_PART;
    const written = new Uint8Array(data.buffer, data.byteOffset, length); // a plain array, even if `data` is a Buffer
    return isWasteful ? written.slice() : written;
  }

  #reserve(bytes: number): void {
    if (this.#length + bytes <= this.#data.length) return;
    const capacity = Math.max(this.#length * 2, this.#length + bytes);
    const space = this.#slabs?.reserve(capacity);
    if (space === undefined) this.#slabs = null;
    const larger = space ?? memoryOf(capacity);
    larger.set(this.#data.subarray(0, this.#length));
    this.#data = larger;
    this.#view = null;
  }

  /** Writes a raw byte outside of MessagePack, such as a version or a tag. */
  byte(value: number): void {
    this.#reserve(1);
    this.#data[this.#length++] = value;
  }

  /** Writes raw bytes outside of MessagePack. */
  raw(data: Uint8Array): void {
    this.#reserve(data.length);
    this.#data.set(data, this.#length);
    this.#length += data.length;
  }

  #tagged32(tag: number, value: number): void {
    this.#data[this.#length++] = tag;
    this.#raw32(value);
  }

  #raw32(value: number): void {
    const data = this.#data;
    data[this.#length++] = value >>> 24;
    data[this.#length++] = value >>> 16;
    data[this.#length++] = value >>> 8;
    data[this.#length++] = value;
  }

  nil(): void {
    this.byte(0xc0);
  }

  boolean(value: boolean): void {
    this.byte(value ? 0xc3 : 0xc2);
  }

  /** Writes integers up to 2^53 in the shortest encoding, and all other numbers as doubles. */
  number(value: number): void {
    this.#reserve(9);
    if (!Number.isSafeInteger(value)) return this.#double(value);
    const data = this.#data;
    if (value >= 0) {
      if (value < 128) data[this.#length++] = value;
      else if (value < 256) {
        data[this.#length++] = 0xcc;
        data[this.#length++] = value;
      } else if (value < 65536) {
        data[this.#length++] = 0xcd;
        data[this.#length++] = value >>> 8;
        data[this.#length++] = value;
      } else if (value < TWO_32) this.#tagged32(0xce, value);
      else {
        this.#tagged32(0xcf, Math.floor(value / TWO_32));
        this.#raw32(value);
      }
    } else if (value >= -32) data[this.#length++] = value;
    else {
      this.#tagged32(0xd3, Math.floor(value / TWO_32));
      this.#raw32(value);
    }
  }

  #double(value: number): void {
    this.#data[this.#length++] = 0xcb;
    new DataView(this.#data.buffer, this.#data.byteOffset).setFloat64(this.#length, value);
    this.#length += 8;
  }

  bytes(value: Bytes): void {
    this.bytesHead(value.length);
    writeBytes(value, this.#data, this.#length);
    this.#length += value.length;
  }

  /** Writes the bytes [from, to) of a view as a byte string. */
  part(source: DataView, from: number, to: number): void {
    this.bytesHead(to - from);
    this.copy(source, from, to);
  }

  /** Copies already encoded values. */
  copy(source: DataView, from: number, to: number): void {
    const length = to - from;
    this.#reserve(length);
    const at = this.#length;
    this.#length += length;
    copyPart(source, from, to, this.view, at);
  }

  /** Reserves bytes to be filled in later through `view`. */
  gap(bytes: number): void {
    this.#reserve(bytes);
    this.#length += bytes;
  }

  /** Truncates the output to this length. */
  truncate(length: number): void {
    this.#length = length;
  }

  /** A copy of the output so far. */
  toArray(): Uint8Array<ArrayBuffer> {
    return new Uint8Array(this.#data.buffer.slice(this.#data.byteOffset, this.#data.byteOffset + this.#length));
  }

  /** The output so far, followed by free space. Valid until the next write. */
  get view(): DataView {
    return (this.#view ??= new DataView(this.#data.buffer, this.#data.byteOffset, this.#data.length));
  }

  /** Header size of a byte string of this length. */
  static headOf(length: number): number {
    return length < 256 ? 2 : length < 65536 ? 3 : 5;
  }

  /** Writes the header of a byte string and reserves space for its bytes, which must follow. */
  bytesHead(length: number): void {
    this.#reserve(length + 5);
    if (length < 256) {
      this.#data[this.#length++] = 0xc4;
      this.#data[this.#length++] = length;
    } else if (length < 65536) {
      this.#data[this.#length++] = 0xc5;
      this.#data[this.#length++] = length >>> 8;
      this.#data[this.#length++] = length;
    } else this.#tagged32(0xc6, length);
  }

  /** Begins an array. Its elements must follow. */
  array(length: number): void {
    this.#reserve(5);
    if (length < 16) this.#data[this.#length++] = 0x90 | length;
    else if (length < 65536) {
      this.#data[this.#length++] = 0xdc;
      this.#data[this.#length++] = length >>> 8;
      this.#data[this.#length++] = length;
    } else this.#tagged32(0xdd, length);
  }
}

/** Reads what `MsgpackWriter` has written. Every method throws QuorateError `malformed` if the next value has a different type. */
export class MsgpackReader {
  readonly #data: Uint8Array;
  #at: number;

  /** @param data not copied, so it must not change while it is being read */
  constructor(data: Uint8Array, from = 0) {
    this.#data = data;
    this.#at = from;
  }

  get data(): Uint8Array {
    return this.#data;
  }

  get position(): number {
    return this.#at;
  }

  get atEnd(): boolean {
    return this.#at === this.#data.length;
  }

  /** Reads a raw byte. */
  byte(): number {
    if (this.#at >= this.#data.length) throw errMalformed(`unexpected end at byte ${this.#at}`);
    return this.#data[this.#at++]!;
  }

  #unsigned(size: 1 | 2 | 4): number {
    if (this.#at + size > this.#data.length) throw errMalformed(`unexpected end at byte ${this.#data.length}`);
    const [data, at] = [this.#data, this.#at];
    this.#at += size;
    if (size === 1) return data[at]!;
    const high = (data[at]! << 8) | data[at + 1]!;
    return size === 2 ? high : ((high << 16) | (data[at + 2]! << 8) | data[at + 3]!) >>> 0;
  }

  #unexpected(tag: number, wanted: string): QuorateError {
    return errMalformed(`0x${tag.toString(16).padStart(2, "0")} at byte ${this.#at - 1} instead of ${wanted}`);
  }

  /** Skips the next value if it is nil. @returns whether it was */
  isNil(): boolean {
    if (this.#data[this.#at] !== 0xc0) return false;
    this.#at++;
    return true;
  }

  nextIsBytes(): boolean {
    const tag = this.#data[this.#at];
    return tag === 0xc4 || tag === 0xc5 || tag === 0xc6;
  }

  boolean(): boolean {
    const tag = this.byte();
    if (tag !== 0xc2 && tag !== 0xc3) throw this.#unexpected(tag, "a boolean");
    return tag === 0xc3;
  }

  number(): number {
    const tag = this.byte();
    if (tag < 128) return tag;
    if (tag >= 0xe0) return tag - 256;
    switch (tag) {
      case 0xcc:
        return this.#unsigned(1);
      case 0xcd:
        return this.#unsigned(2);
      case 0xce:
        return this.#unsigned(4);
      case 0xcf:
        return this.#safe(this.#unsigned(4) * TWO_32 + this.#unsigned(4));
      case 0xd3:
        return this.#safe((this.#unsigned(4) | 0) * TWO_32 + this.#unsigned(4));
      case 0xcb: {
        if (this.#at + 8 > this.#data.length) throw errMalformed(`unexpected end at byte ${this.#data.length}`);
        const value = new DataView(this.#data.buffer, this.#data.byteOffset + this.#at, 8).getFloat64(0);
        this.#at += 8;
        return value;
      }
      default:
        throw this.#unexpected(tag, "a number");
    }
  }

  #safe(value: number): number {
    if (!Number.isSafeInteger(value)) throw errMalformed(`an integer beyond 2^53 before byte ${this.#at}`);
    return value;
  }

  bytes(): Bytes {
    const length = this.#bytesLength();
    if (length === 0) return EMPTY;
    this.#at += length;
    return bytesFrom(this.#data, this.#at - length, this.#at);
  }

  /** Skips a byte string. @returns its length. It ends at `position` */
  skipBytes(): number {
    const length = this.#bytesLength();
    this.#at += length;
    return length;
  }

  /** Like `bytes`, but without a copy, so the result changes with the data. */
  bytesInPlace(): Uint8Array {
    const length = this.skipBytes();
    return this.#data.subarray(this.#at - length, this.#at);
  }

  /** The length of the header of a byte string that begins with this tag. */
  static bytesHeadOf(tag: number): number {
    return tag === 0xc4 ? 2 : tag === 0xc5 ? 3 : 5;
  }

  #bytesLength(): number {
    const tag = this.byte();
    const length = tag === 0xc4 ? this.#unsigned(1) : tag === 0xc5 ? this.#unsigned(2) : tag === 0xc6 ? this.#unsigned(4) : -1;
    if (length < 0) throw this.#unexpected(tag, "a byte string");
    if (this.#at + length > this.#data.length) throw errMalformed(`a byte string of ${length} bytes at byte ${this.#at} is truncated`);
    return length;
  }

  /** Begins an array. @returns the number of elements that follow */
  array(): number {
    const tag = this.byte();
    if (tag >= 0x90 && tag < 0xa0) return tag & 15;
    if (tag === 0xdc) return this.#unsigned(2);
    if (tag === 0xdd) return this.#unsigned(4);
    throw this.#unexpected(tag, "an array");
  }
}
