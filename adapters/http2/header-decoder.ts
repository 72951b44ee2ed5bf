/**
 * Decodes header blocks (HPACK, RFC 7541). The client mirrors the dynamic table, so every block must be decoded, even for a refused
 * request.
 */
import { Buffer } from "node:buffer";
import { FIELD_BYTES, type Field, fieldLike, fieldOf } from "./header-field.ts";
import { decodeHuffman } from "./huffman.ts";

/** The static table (appendix A), starting at index 1. */
const STATIC_TABLE: readonly Field[] = [
  [":authority", ""],
  [":method", "GET"],
  [":method", "POST"],
  [":path", "/"],
  [":path", "/index.html"],
  [":scheme", "http"],
  [":scheme", "https"],
  ...["200", "204", "206", "304", "400", "404", "500"].map((status) => [":status", status]),
  ["accept-charset", ""],
  ["accept-encoding", "gzip, deflate"],
  ...["accept-language", "accept-ranges", "accept", "access-control-allow-origin", "age", "allow", "authorization"].map(bare),
  ...["cache-control", "content-disposition", "content-encoding", "content-language", "content-length", "content-location"].map(bare),
  ...["content-range", "content-type", "cookie", "date", "etag", "expect", "expires", "from", "host", "if-match"].map(bare),
  ...["if-modified-since", "if-none-match", "if-range", "if-unmodified-since", "last-modified", "link", "location"].map(bare),
  ...["max-forwards", "proxy-authenticate", "proxy-authorization", "range", "referer", "refresh", "retry-after", "server"].map(bare),
  ...["set-cookie", "strict-transport-security", "transfer-encoding", "user-agent", "vary", "via", "www-authenticate"].map(bare),
].map(([name, value]) => fieldOf(name!, value!));

function bare(name: string): [string, string] {
  return [name, ""];
}

/** The default size of the table, which the settings of this server do not change. */
const TABLE_BYTES_MAX = 4096;
/** Larger integers are malformed: no table and no block is that large. */
const INTEGER_BYTES_MAX = 4;

/** A malformed block is a connection error, because the dynamic tables of both sides may now differ. */
export const MALFORMED_BLOCK = new Error("malformed header block");

const NOTHING = Buffer.alloc(0);

export class HeaderDecoder {
  readonly #listBytesMax: number;
  /** The dynamic table, oldest first. Its indexes follow the static table, newest first. */
  readonly #table: Field[] = [];
  #tableBytes = 0;
  #tableBytesMax = TABLE_BYTES_MAX;
  /** The block that is being decoded, and the offset in it. */
  #data: Buffer = NOTHING;
  #at = 0;

  /** @param listBytesMax maximum size of a list, as the settings of this server announce it */
  constructor(listBytesMax: number) {
    this.#listBytesMax = listBytesMax;
  }

  /**
   * Decodes the bytes [from, to).
   * @returns undefined if the list is too large
   * @throws MALFORMED_BLOCK
   */
  decode(data: Buffer, from: number, to: number): Field[] | undefined {
    this.#data = data;
    this.#at = from;
    const fields: Field[] = [];
    let [bytes, mayResize] = [0, true];
    while (this.#at < to) {
      const first = data[this.#at]!;
      if (first >= 0x20 && first < 0x40) {
        if (!mayResize) throw MALFORMED_BLOCK;
        this.#resize(this.#integer(5));
        continue;
      }
      mayResize = false;
      const field = first >= 0x80 ? this.#field(this.#integer(7)) : this.#literal(first);
      bytes += sizeOf(field);
      if (bytes <= this.#listBytesMax) fields.push(field);
    }
    this.#data = NOTHING; // it may be a part of a much larger buffer
    if (this.#at > to) throw MALFORMED_BLOCK;
    return bytes <= this.#listBytesMax ? fields : undefined;
  }

  #literal(first: number): Field {
    const isIndexed = first >= 0x40;
    const number = this.#integer(isIndexed ? 6 : 4);
    const field = number === 0 ? fieldOf(this.#text(), this.#text()) : fieldLike(this.#field(number), this.#text());
    if (isIndexed) this.#keep(field);
    return field;
  }

  #field(number: number): Field {
    const field =
      number <= STATIC_TABLE.length ? STATIC_TABLE[number - 1] : this.#table[this.#table.length - (number - STATIC_TABLE.length)];
    if (field === undefined) throw MALFORMED_BLOCK;
    return field;
  }

  #keep(field: Field): void {
    this.#tableBytes += sizeOf(field);
    this.#table.push(field);
    this.#evict();
  }

  #resize(bytesMax: number): void {
    if (bytesMax > TABLE_BYTES_MAX) throw MALFORMED_BLOCK;
    this.#tableBytesMax = bytesMax;
    this.#evict();
  }

  /** A field that is larger than the table empties it, and is not stored (section 4.4). */
  #evict(): void {
    while (this.#tableBytes > this.#tableBytesMax) this.#tableBytes -= sizeOf(this.#table.shift()!);
  }

  /** @param bits number of bits that belong to the integer in its first byte */
  #integer(bits: number): number {
    const data = this.#data;
    const max = (1 << bits) - 1;
    let value = data[this.#at++]! & max;
    if (value < max) return value;
    for (let shift = 0; shift < 7 * INTEGER_BYTES_MAX; shift += 7) {
      const byte = data[this.#at++];
      if (byte === undefined) break;
      value += (byte & 127) << shift;
      if (byte < 128) return value;
    }
    throw MALFORMED_BLOCK;
  }

  #text(): string {
    const data = this.#data;
    if (this.#at >= data.length) throw MALFORMED_BLOCK;
    const isPacked = data[this.#at]! >= 128;
    const length = this.#integer(7);
    const from = this.#at;
    const to = (this.#at += length);
    if (to > data.length) throw MALFORMED_BLOCK;
    const text = isPacked ? decodeHuffman(data, from, to) : data.toString("latin1", from, to);
    if (text === undefined) throw MALFORMED_BLOCK;
    return text;
  }
}

const sizeOf = ({ name, value }: Field): number => name.length + value.length + FIELD_BYTES;
