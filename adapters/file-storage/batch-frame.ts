/**
 * The format of a batch on disk: header, records, displaced bytes and footer, in 512-byte sectors that no other batch shares.
 *
 * A disk writes each sector completely or not at all, but may write the sectors of one request in any order. So the first two bytes of
 * every sector are a stamp that is derived from the batch number. A wrong stamp means that the sector was never written (a torn write).
 * Correct stamps around damaged content mean that the sector was written and changed later (rot). Records are laid out as if there were no
 * stamps. The bytes that the stamps displace are stored in a table after the records and restored on reading, so that entries are
 * contiguous in the file and in memory.
 *
 *     0    stamp u16 | "QB" | version u8 | 0 0 0 | number u64 | prevEnd u32 | prevCrc u32 | length u32 | bodyLength u32 | crc u32
 *     36   records (bodyLength bytes), a zero byte to make the end even
 *          displaced bytes: 2 for each sector that begins within the records; zeros up to the footer
 *     -40  "QF" | copy of header bytes 2..35 | bodyCrc u32
 *
 * All numbers are little-endian. No CRC covers the stamps, so a batch with damaged stamps but intact content is still readable.
 * For every byte and an example, see docs/formats/log.md.
 */
import { crc32 as nativeCrc32 } from "node:zlib";
import { crc32 as shortCrc32 } from "../../core/bytes/crc32.ts";

export const SECTOR_BYTES = 512;
export const HEADER_BYTES = 36;
export const FOOTER_BYTES = 40;
export const FORMAT_VERSION = 1;
/** Longer batches are treated as damage even if their CRC is correct, because no request can be that large. */
export const BATCH_BYTES_MAX = 1 << 30;

const MAGIC_HEADER = 0x4251; // "QB"
const MAGIC_FOOTER = 0x4651; // "QF"
const STAMPS = 65_535;

export interface BatchHeader {
  readonly version: number;
  /** Number of the batch. Starts at 1, without gaps. */
  readonly number: number;
  /** End of the previous batch within its segment, and the CRC of its body. Both are 0 for the first batch. */
  readonly prevEnd: number;
  readonly prevCrc: number;
  /** Length of the whole batch in bytes, a multiple of 512. */
  readonly length: number;
  /** Length of the records in bytes. */
  readonly bodyLength: number;
}

/** Stamp for a batch number. It is never zero, unlike an unused sector, and differs among any 65,535 consecutive batches. */
export function stampOf(number: number): number {
  return 1 + (number % STAMPS);
}

export function writeU64(into: Buffer, value: number, at: number): void {
  into.writeUInt32LE(value >>> 0, at);
  into.writeUInt32LE(Math.floor(value / 2 ** 32), at + 4);
}

export function readU64(from: Buffer, at: number): number {
  return from.readUInt32LE(at) + from.readUInt32LE(at + 4) * 2 ** 32;
}

/** Start of the table of displaced bytes. It is even, so that no stamp straddles the end of the records. */
function tableStart(bodyLength: number): number {
  return (HEADER_BYTES + bodyLength + 1) & ~1;
}

/** Number of sectors, except the first, that begin within the records. Each has two bytes in the table. */
function displacedCount(bodyLength: number): number {
  return Math.floor((tableStart(bodyLength) - 1) / SECTOR_BYTES);
}

/** Length on disk of a batch with `bodyLength` bytes of records. */
export function batchLength(bodyLength: number): number {
  const start = tableStart(bodyLength);
  const bytes = 2 * displacedCount(bodyLength);
  // The table skips the two stamp bytes of each sector it extends into.
  let end = start;
  let left = bytes;
  while (left > 0) {
    if (end % SECTOR_BYTES === 0) end += 2;
    const chunkBytes = Math.min(left, SECTOR_BYTES - (end % SECTOR_BYTES));
    end += chunkBytes;
    left -= chunkBytes;
  }
  return Math.ceil((end + FOOTER_BYTES) / SECTOR_BYTES) * SECTOR_BYTES;
}

export interface SealedBatch {
  /** Length of the batch at the start of the buffer. */
  readonly length: number;
  readonly bodyCrc: number;
}

/**
 * Turns a buffer with records from byte 36 on into a batch.
 * @param buffer at least `batchLength(bodyLength)` bytes. The bytes after the records are overwritten
 */
export function sealBatch(buffer: Buffer, bodyLength: number, header: { number: number; prevEnd: number; prevCrc: number }): SealedBatch {
  const length = batchLength(bodyLength);
  const bodyCrc = nativeCrc32(buffer.subarray(HEADER_BYTES, HEADER_BYTES + bodyLength));
  buffer.fill(0, HEADER_BYTES + bodyLength, length);

  const stamp = stampOf(header.number);
  buffer.writeUInt16LE(stamp, 0);
  buffer.writeUInt16LE(MAGIC_HEADER, 2);
  buffer.writeUInt32LE(FORMAT_VERSION, 4);
  writeU64(buffer, header.number, 8);
  buffer.writeUInt32LE(header.prevEnd, 16);
  buffer.writeUInt32LE(header.prevCrc, 20);
  buffer.writeUInt32LE(length, 24);
  buffer.writeUInt32LE(bodyLength, 28);
  buffer.writeUInt32LE(shortCrc32(buffer.subarray(2, 32)), 32);

  let table = tableStart(bodyLength);
  const displaced = displacedCount(bodyLength);
  for (let sector = 1; sector * SECTOR_BYTES < length; sector++) {
    const at = sector * SECTOR_BYTES;
    if (sector <= displaced) {
      if (table % SECTOR_BYTES === 0) table += 2;
      buffer[table] = buffer[at]!;
      buffer[table + 1] = buffer[at + 1]!;
      table += 2;
    }
    buffer[at] = stamp & 255;
    buffer[at + 1] = stamp >>> 8;
  }

  const footer = length - FOOTER_BYTES;
  buffer.writeUInt16LE(MAGIC_FOOTER, footer);
  buffer.copy(buffer, footer + 2, 2, HEADER_BYTES);
  buffer.writeUInt32LE(bodyCrc, footer + 36);
  return { length, bodyCrc };
}

/** Reads the 34 bytes that header and footer have in common. @returns undefined if they are damaged */
function readCommon(buffer: Buffer, at: number): BatchHeader | undefined {
  if (buffer.readUInt16LE(at) !== MAGIC_HEADER) return undefined;
  if (buffer.readUInt32LE(at + 30) !== shortCrc32(buffer.subarray(at, at + 30))) return undefined;
  return {
    version: buffer.readUInt32LE(at + 2),
    number: readU64(buffer, at + 6),
    prevEnd: buffer.readUInt32LE(at + 14),
    prevCrc: buffer.readUInt32LE(at + 18),
    length: buffer.readUInt32LE(at + 22),
    bodyLength: buffer.readUInt32LE(at + 26),
  };
}

/** Reads a header with a correct CRC and consistent lengths. The caller has to check whether the batch is the expected one. */
export function readHeader(buffer: Buffer, at: number): BatchHeader | undefined {
  if (at + SECTOR_BYTES > buffer.length) return undefined;
  const header = readCommon(buffer, at + 2);
  if (header === undefined || header.version !== FORMAT_VERSION) return header;
  return header.bodyLength <= BATCH_BYTES_MAX && header.length === batchLength(header.bodyLength) ? header : undefined;
}

/** Whether the sector at `at` has the stamp of batch `number`. */
export function hasStamp(buffer: Buffer, at: number, number: number): boolean {
  return at + 2 <= buffer.length && buffer.readUInt16LE(at) === stampOf(number);
}

/** Reads the footer that ends at `end`. @returns undefined if it is damaged */
export function readFooter(buffer: Buffer, end: number): { header: BatchHeader; bodyCrc: number } | undefined {
  const at = end - FOOTER_BYTES;
  if (at < 0 || end > buffer.length || buffer.readUInt16LE(at) !== MAGIC_FOOTER) return undefined;
  const header = readCommon(buffer, at + 2);
  return header && { header, bodyCrc: buffer.readUInt32LE(at + 36) };
}

export interface BatchCheck {
  /** Whether header, body and footer are intact. If so, the records are in the buffer from `at + 36` on. */
  readonly whole: boolean;
  readonly bodyCrc: number;
  /** Number of sectors whose stamp is not the one of this batch. */
  readonly wrongStamps: number;
}

/**
 * Restores the displaced bytes and checks the body. If the batch is damaged, the buffer is left as it was read, stamps included, so that it
 * can be searched for other batches.
 * @param header result of `readHeader(buffer, at)`
 */
export function unsealBatch(buffer: Buffer, at: number, header: BatchHeader): BatchCheck {
  const { length, bodyLength, number } = header;
  const stamp = stampOf(number);
  const end = Math.min(at + length, buffer.length);
  let wrongStamps = Math.ceil((at + length - end) / SECTOR_BYTES);
  for (let sector = at; sector < end; sector += SECTOR_BYTES) if (buffer.readUInt16LE(sector) !== stamp) wrongStamps++;

  const footer = readFooter(buffer, at + length);
  const sameHeader =
    footer !== undefined && buffer.compare(buffer, at + 2, at + HEADER_BYTES, at + length - FOOTER_BYTES + 2, at + length - 4) === 0;
  if (!sameHeader) return { whole: false, bodyCrc: 0, wrongStamps };

  const saved = swapDisplaced(buffer, at, bodyLength);
  const bodyCrc = nativeCrc32(buffer.subarray(at + HEADER_BYTES, at + HEADER_BYTES + bodyLength));
  if (bodyCrc === footer.bodyCrc) return { whole: true, bodyCrc, wrongStamps };
  for (let n = 0; n < saved.length; n++) buffer.writeUInt16LE(saved[n]!, at + (n + 1) * SECTOR_BYTES);
  return { whole: false, bodyCrc, wrongStamps };
}

const NONE = new Uint16Array(0);

/** @returns the previous first two bytes of each sector */
function swapDisplaced(buffer: Buffer, at: number, bodyLength: number): Uint16Array {
  const displaced = displacedCount(bodyLength);
  if (displaced === 0) return NONE;
  const saved = new Uint16Array(displaced);
  let table = tableStart(bodyLength);
  for (let n = 0; n < displaced; n++) {
    if (table % SECTOR_BYTES === 0) table += 2;
    const sector = at + (n + 1) * SECTOR_BYTES;
    saved[n] = buffer.readUInt16LE(sector);
    buffer[sector] = buffer[at + table]!;
    buffer[sector + 1] = buffer[at + table + 1]!;
    table += 2;
  }
  return saved;
}
