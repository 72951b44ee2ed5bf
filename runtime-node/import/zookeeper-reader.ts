/**
 * Reads ZooKeeper's file format: numbers are big-endian, strings and byte arrays start with their length as i32 (-1 for null), and lists
 * with their length.
 * Source: Apache ZooKeeper, zookeeper-jute, BinaryInputArchive.java; the records are in zookeeper.jute.
 */
import type { InputFile } from "./input-file.ts";

/** Version of the file format, which has never changed. */
const VERSION = 2;
/** Size of a read. */
const WINDOW_BYTES = 1 << 20;
/** Number of bytes to add before the sums exceed 32 bits, beyond which additions are slower. */
const SUMS_MAX = 3800;
/** All permissions. */
const ALL = 31;

/** Reads a file sequentially. */
export class ZooKeeperReader {
  readonly file: InputFile;
  /** Offset of the next byte. It can be set back to the start of the last bytes read, and forward again. */
  at = 0;
  #window: Buffer = Buffer.alloc(0);
  #windowAt = 0;

  /** @param magic first characters of the file @throws CommandError for another file or version */
  constructor(file: InputFile, magic: string) {
    this.file = file;
    if (this.bytes(magic.length).toString("latin1") !== magic) throw file.damage(`it does not start with ${magic}`);
    const version = this.count();
    if (version !== VERSION) throw file.damage(`its version is ${version}, but only ${VERSION} is supported`);
    this.bytes(8); // the database ID
  }

  /** Reads bytes. @throws CommandError at the end of the file */
  bytes(length: number): Buffer {
    if (this.at + length > this.#windowAt + this.#window.length) {
      [this.#window, this.#windowAt] = [this.file.bytes(this.at, Math.max(length, WINDOW_BYTES)), this.at];
      if (this.#window.length < length) throw this.file.damage(`the data at byte ${this.at} extends beyond the end of the file`);
    }
    const from = this.at - this.#windowAt;
    this.at += length;
    return this.#window.subarray(from, from + length);
  }

  number(): number {
    return this.bytes(4).readInt32BE();
  }

  /** Reads a 64-bit number. */
  long(): bigint {
    return this.bytes(8).readBigUInt64BE();
  }

  /** Reads a length. @throws CommandError if it is negative */
  count(): number {
    const count = this.number();
    if (count < 0) throw this.file.damage(`the number at byte ${this.at - 4} is ${count}`);
    return count;
  }

  /** Reads a string or byte array. Null is read as empty. */
  field(): Buffer {
    if (this.number() === -1) return Buffer.alloc(0);
    this.at -= 4;
    return this.bytes(this.count());
  }

  /** Reads an access list. @returns whether everyone has all permissions */
  isOpenList(): boolean {
    let isOpen = false;
    for (let left = this.count(); left > 0; left--) {
      const permissions = this.number();
      const who = `${this.field().toString()}:${this.field().toString()}`;
      if (permissions === ALL && who === "world:anyone") isOpen = true;
    }
    return isOpen;
  }
}

/** Source: RFC 1950, section 9. */
export function adler32(chunks: Iterable<Buffer>): bigint {
  let [low, high] = [1, 0];
  for (const chunk of chunks) {
    for (let from = 0; from < chunk.length; from += SUMS_MAX) {
      const to = Math.min(chunk.length, from + SUMS_MAX);
      for (let at = from; at < to; at++) high += low += chunk[at]!;
      [low, high] = [low % 65521, high % 65521];
    }
  }
  return BigInt(high * 65536 + low);
}
