/**
 * CRC-32 (IEEE 802.3, reflected polynomial 0xedb88320), the same as in zlib, so a host may use its native implementation; and CRC-32C
 * (Castagnoli, 0x82f63b78), with which etcd computes hashes. Both process eight bytes per step with eight tables (Kounavis and Berry, "A
 * Systematic Approach to Building High Performance Software-Based CRC Generators", 2005).
 */

/** The result at [k * 256 + n] is the CRC of byte n followed by k zero bytes. */
function tablesOf(polynomial: number): Int32Array {
  const tables = new Int32Array(8 * 256);
  for (let n = 0; n < 256; n++) {
    let c = n;
    for (let bit = 0; bit < 8; bit++) c = c & 1 ? (c >>> 1) ^ polynomial : c >>> 1;
    tables[n] = c;
  }
  for (let n = 256; n < tables.length; n++) {
    const before = tables[n - 256]!;
    tables[n] = (before >>> 8) ^ tables[before & 255]!;
  }
  return tables;
}

const TABLES = tablesOf(0xedb88320);
/** Created lazily: most processes never need it. */
let castagnoli: Int32Array | undefined;

/** A native CRC-32 of a whole array. */
export type HostCrc32 = (data: Uint8Array, previous: number) => number;

/** From this length on, a native call is faster than the tables. */
const LONG = 256;
let native: HostCrc32 | undefined;

/** Installs a native CRC-32 for long data, which can be ten times faster. Called when a runtime starts. */
export function useCrc32(faster: HostCrc32 | undefined): void {
  native = faster;
}

/**
 * Computes the CRC of data[from, to).
 * @param previous CRC of the preceding data, to continue from; 0 at the start
 * @returns an unsigned 32-bit number
 */
export function crc32(data: Uint8Array, previous = 0, from = 0, to = data.length): number {
  if (native === undefined || to - from < LONG) return crcWith(TABLES, data, previous, from, to);
  return native(from === 0 && to === data.length ? data : data.subarray(from, to), previous);
}

/** Like `crc32`, with the polynomial of Castagnoli. */
export function crc32c(data: Uint8Array, previous = 0, from = 0, to = data.length): number {
  castagnoli ??= tablesOf(0x82f63b78);
  return crcWith(castagnoli, data, previous, from, to);
}

function crcWith(t: Int32Array, data: Uint8Array, previous: number, from: number, to: number): number {
  let c = ~previous;
  let at = from;
  for (const end = to - 7; at < end; at += 8) {
    const low = c ^ (data[at]! | (data[at + 1]! << 8) | (data[at + 2]! << 16) | (data[at + 3]! << 24));
    c =
      t[1792 + (low & 255)]! ^
      t[1536 + ((low >>> 8) & 255)]! ^
      t[1280 + ((low >>> 16) & 255)]! ^
      t[1024 + (low >>> 24)]! ^
      t[768 + data[at + 4]!]! ^
      t[512 + data[at + 5]!]! ^
      t[256 + data[at + 6]!]! ^
      t[data[at + 7]!]!;
  }
  for (; at < to; at++) c = (c >>> 8) ^ t[(c ^ data[at]!) & 255]!;
  return ~c >>> 0;
}
