/**
 * Decodes `mvccpb.KeyValue`, of which a database has millions. It stores only the numeric fields and the offsets of key and value, so
 * callers that need no more allocate nothing.
 */
import { type Bytes, EMPTY, bytesFrom } from "../../core/bytes/bytes.ts";
import { errMalformed } from "../../core/bytes/msgpack.ts";
import { type LeaseId, NO_LEASE } from "../../core/store/command.ts";
import { type ReadVersion, type StoredVersion, readVersionOf } from "../../core/store/mvcc/version.ts";

/** From this length on, a byte view is cheaper to create than a string. */
const VIEWED_BYTES_MIN = 128;
const VARINT = 0;
const DELIMITED = 2;

/** The last decoded message. Offsets refer to its buffer. */
export class KeyValueReader implements StoredVersion {
  bytes: Buffer = Buffer.alloc(0);
  view = new DataView(this.bytes.buffer);
  keyAt = 0;
  keyEnd = 0;
  valueAt = 0;
  valueEnd = 0;
  createRevision = 0;
  modRevision = 0;
  version = 0;
  lease: LeaseId = NO_LEASE;
  #at = 0;
  #end = 0;

  /** @throws QuorateError malformed */
  read(bytes: Buffer, from = 0, to = bytes.length): void {
    if (bytes !== this.bytes) {
      this.bytes = bytes;
      this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    }
    this.#at = from;
    this.#end = to;
    this.keyAt = this.keyEnd = this.valueAt = this.valueEnd = from;
    this.createRevision = this.modRevision = this.version = 0;
    this.lease = NO_LEASE;
    while (this.#at < to) {
      const tag = this.#number();
      if ((tag & 7) === DELIMITED) this.#part(tag >>> 3);
      else if ((tag & 7) === VARINT) this.#field(tag >>> 3);
      else throw errMalformed(`it has a field of type ${tag & 7}`);
    }
  }

  #part(field: number): void {
    const length = this.#number();
    const from = this.#at;
    const to = from + length;
    if (to > this.#end) throw errMalformed("it is cut off");
    // No destructuring, which allocates arrays.
    if (field === 1) {
      this.keyAt = from;
      this.keyEnd = to;
    } else if (field === 5) {
      this.valueAt = from;
      this.valueEnd = to;
    }
    this.#at = to;
  }

  #field(field: number): void {
    if (field === 6) this.lease = this.#id();
    else {
      const number = this.#number();
      if (field === 2) this.createRevision = number;
      if (field === 3) this.modRevision = number;
      if (field === 4) this.version = number;
    }
  }

  /** @returns the nearest double of a number beyond 2^53, which is invalid everywhere */
  #number(): number {
    let value = 0;
    let scale = 1;
    for (let read = 1; read <= 10; read++) {
      const byte = this.#byte();
      value += (byte & 127) * scale;
      if (byte < 128) return value;
      scale *= 128;
    }
    throw errMalformed("a number is too long");
  }

  /** The exact decimal ID. Its bits are accumulated in three numbers, because BigInt arithmetic per byte would be much slower. */
  #id(): LeaseId {
    let low = 0;
    let middle = 0;
    let high = 0;
    for (let read = 0; read < 10; read++) {
      const byte = this.#byte();
      const bits = byte & 127;
      if (read < 4) low |= bits << (7 * read);
      else if (read < 8) middle |= bits << (7 * (read - 4));
      else high |= bits << (7 * (read - 8));
      if (byte > 127) continue;
      const value = (BigInt(high) << 56n) | (BigInt(middle) << 28n) | BigInt(low);
      return BigInt.asIntN(64, value).toString() as LeaseId;
    }
    throw errMalformed("a number is too long");
  }

  #byte(): number {
    if (this.#at >= this.#end) throw errMalformed("it is cut off");
    return this.bytes[this.#at++]!;
  }

  /** Turns the message into a tombstone, for which the database stores only the key. */
  delete(revision: number): void {
    this.modRevision = revision;
    this.createRevision = this.version = 0;
    this.valueAt = this.valueEnd = this.keyEnd;
    this.lease = NO_LEASE;
  }

  get key(): Bytes {
    return this.keyAt === this.keyEnd ? EMPTY : bytesFrom(this.bytes, this.keyAt, this.keyEnd);
  }

  /** The whole version. Its value is valid as long as the message's buffer. */
  get kv(): ReadVersion {
    const { bytes, valueAt, valueEnd } = this;
    const value = valueEnd - valueAt < VIEWED_BYTES_MIN ? bytesFrom(bytes, valueAt, valueEnd) : bytes.subarray(valueAt, valueEnd);
    return readVersionOf(this.key, value, this.createRevision, this.modRevision, this.version, this.lease);
  }
}
