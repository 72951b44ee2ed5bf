/**
 * Snapshot files: chunks, each with its length and CRC, between a header that identifies the snapshot and a trailer that marks its end.
 *
 *     0   "QSNP" | version u32 | bytes of the meta u32 | crc32 of the meta u32 | meta, JSON in UTF-8 (its `size` is 0)
 *         for each chunk: bytes u32 (1 … 1 MiB) | crc32 u32 | the chunk
 *     -28 0xffffffff u32 | chunks u64 | bytes of all chunks u64 | crc32 over the chunks' CRCs u32 | crc32 of the 24 bytes before u32
 *
 * A file is written under a temporary name, synced and renamed, and the directory synced, before the log refers to it. Any damage makes the
 * whole file unusable: a snapshot is never used partially.
 */
import { crc32 } from "node:zlib";
import { freeMemory } from "../../core/bytes/free-memory.ts";
import { assert } from "../../core/invariant.ts";
import { errDataLoss, isQuorateError } from "../../core/errors.ts";
import type { Index, SnapshotMeta } from "../../core/raft/types.ts";
import { readU64, writeU64 } from "./batch-frame.ts";
import type { FileSystem, OpenFile } from "./file-system.ts";
import { writeWhole } from "./segment.ts";

export const CHUNK_BYTES_MAX = 1 << 20;
const MAGIC = 0x504e5351; // "QSNP"
const VERSION = 1;
const HEADER_BYTES = 16;
const CHUNK_HEADER_BYTES = 8;
const TRAILER_BYTES = 28;
const TRAILER_MARK = 0xffff_ffff;
const META_BYTES_MAX = 16 << 20;
/** Amount of data that is read at once. */
const READ_BLOCK_BYTES = 1 << 20;

/** In which steps a snapshot goes to the disk. */
export interface SnapshotPace {
  /** Amount of data that is gathered, and then written while the next is gathered. 0: each chunk is written before the next one is taken. */
  readonly writeBytes: number;
  /** Amount of data written between syncs. At most twice as much is not synced yet. */
  readonly syncBytes: number;
}

/** Limits how long a sync of the log may have to wait. */
const BESIDE_LOG: SnapshotPace = { writeBytes: 0, syncBytes: 2 << 20 };

/** The index in the name of a snapshot; undefined if the file is none. */
export function indexInName(name: string): Index | undefined {
  return /^\d{16}-[0-9a-f]{8}\.snap$/.test(name) ? Number(name.slice(0, 16)) : undefined;
}

/** File names sort by index. The CRC of the ID distinguishes snapshots with the same index. */
export function snapshotName(meta: { readonly index: Index; readonly id: string }): string {
  return `${String(meta.index).padStart(16, "0")}-${crc32(meta.id).toString(16).padStart(8, "0")}.snap`;
}

export class SnapshotFileWriter {
  readonly #file: OpenFile;
  readonly #pace: SnapshotPace;
  /** Chunks with their headers, because a second write costs more than a copy. */
  #framed = Buffer.alloc(0);
  #gathered = 0;
  /** The memory that is being written meanwhile, and that write. */
  #other = Buffer.alloc(0);
  #writing: Promise<void> = Promise.resolve();
  #at = 0;
  #unsynced = 0;
  /** The last sync. More is written in the meantime. */
  #syncing: Promise<void> = Promise.resolve();
  #chunks = 0;
  #bytes = 0;
  #crcs = 0;

  private constructor(file: OpenFile, pace: SnapshotPace) {
    this.#file = file;
    this.#pace = pace;
  }

  /** @throws the runtime's error */
  static async create(fileSystem: FileSystem, path: string, meta: SnapshotMeta, pace = BESIDE_LOG): Promise<SnapshotFileWriter> {
    const writer = new SnapshotFileWriter(await fileSystem.open(path, "create"), pace);
    const text = Buffer.from(JSON.stringify({ ...meta, size: 0 }));
    const header = Buffer.alloc(HEADER_BYTES);
    header.writeUInt32LE(MAGIC, 0);
    header.writeUInt32LE(VERSION, 4);
    header.writeUInt32LE(text.length, 8);
    header.writeUInt32LE(crc32(text), 12);
    try {
      await writer.#write(Buffer.concat([header, text]));
    } catch (error) {
      await writer.#file.close();
      throw error;
    }
    return writer;
  }

  /** Appends a chunk, which is of no use to the caller afterwards. Await each call before the next one. */
  async write(chunk: Uint8Array): Promise<void> {
    assert(chunk.length <= CHUNK_BYTES_MAX, () => `snapshot chunk of ${chunk.length} bytes`);
    if (chunk.length === 0) return;
    const size = CHUNK_HEADER_BYTES + chunk.length;
    const framed = this.#reserve(size);
    framed.writeUInt32LE(chunk.length, 0);
    framed.writeUInt32LE(crc32(chunk), 4);
    framed.set(chunk, CHUNK_HEADER_BYTES);
    this.#crcs = crc32(framed.subarray(4, CHUNK_HEADER_BYTES), this.#crcs);
    this.#chunks++;
    this.#bytes += chunk.length;
    // The next chunk then gets the same memory. New memory takes the system longer than all else that is done with a chunk.
    if (chunk.length === chunk.buffer.byteLength) freeMemory(chunk.buffer);
    if (this.#gathered >= this.#pace.writeBytes) await this.#writeGathered();
  }

  /** Adds memory to what was gathered. */
  #reserve(bytes: number): Buffer {
    const [from, old] = [this.#gathered, this.#framed];
    this.#gathered += bytes;
    if (old.length < this.#gathered) {
      this.#framed = Buffer.allocUnsafeSlow(this.#pace.writeBytes + bytes);
      old.copy(this.#framed, 0, 0, from);
    }
    return this.#framed.subarray(from, this.#gathered);
  }

  async #writeGathered(): Promise<void> {
    const gathered = this.#framed.subarray(0, this.#gathered);
    this.#gathered = 0;
    if (this.#pace.writeBytes === 0) return this.#write(gathered);
    await this.#writing;
    [this.#framed, this.#other] = [this.#other, this.#framed];
    this.#writing = this.#write(gathered);
    this.#writing.catch(() => undefined); // the next call that needs it gets the error
  }

  /** Writes the trailer and syncs the file. @returns size of all chunks and of the file, in bytes */
  async finish(): Promise<{ size: number; fileBytes: number }> {
    const trailer = Buffer.alloc(TRAILER_BYTES);
    trailer.writeUInt32LE(TRAILER_MARK, 0);
    writeU64(trailer, this.#chunks, 4);
    writeU64(trailer, this.#bytes, 12);
    trailer.writeUInt32LE(this.#crcs, 20);
    trailer.writeUInt32LE(crc32(trailer.subarray(0, 24)), 24);
    this.#reserve(TRAILER_BYTES).set(trailer);
    await this.#writeGathered();
    await this.#writing;
    await this.#syncing;
    await this.#file.sync();
    await this.#file.close();
    return { size: this.#bytes, fileBytes: this.#at };
  }

  async close(): Promise<void> {
    await this.#writing.catch(() => undefined);
    await this.#syncing.catch(() => undefined);
    await this.#file.close();
  }

  async #write(data: Uint8Array): Promise<void> {
    await writeWhole(this.#file, data, this.#at);
    this.#at += data.length;
    this.#unsynced += data.length;
    if (this.#unsynced < this.#pace.syncBytes) return;
    this.#unsynced = 0;
    await this.#syncing;
    this.#syncing = this.#file.sync();
    this.#syncing.catch(() => undefined); // the next call that needs it gets the error
  }
}

/**
 * Reads the chunks of a snapshot and checks each of them. Completes without an error only if the whole file is intact. Always closes the
 * file.
 * @param meta metadata of the snapshot from the log
 * @param options.reuses whether to read all chunks into the same memory, so that each is only valid until the next one
 * @param options.isChecked whether the caller checks the content of the chunks
 * @throws QuorateError `damaged`; the runtime's error if the file cannot be opened or read
 */
export async function* readSnapshotFile(
  fileSystem: FileSystem,
  path: string,
  meta: SnapshotMeta,
  { reuses = false, isChecked = false } = {},
): AsyncGenerator<Buffer, void, undefined> {
  const file = await fileSystem.open(path, "read");
  let content: ContentReader | undefined;
  try {
    let at = await checkHeader(file, path, meta);
    const size = await file.size();
    content = new ContentReader(file, path, { from: at, size, reuses });
    let bytes = 0;
    let crcs = 0;
    for (let chunks = 0; ; chunks++) {
      const header = await content.read(CHUNK_HEADER_BYTES);
      const length = header.readUInt32LE(0);
      if (length === TRAILER_MARK) {
        const trailer = Buffer.concat([Buffer.from(header), await content.read(TRAILER_BYTES - CHUNK_HEADER_BYTES)]);
        const whole =
          trailer.readUInt32LE(24) === crc32(trailer.subarray(0, 24)) &&
          readU64(trailer, 4) === chunks &&
          readU64(trailer, 12) === bytes &&
          trailer.readUInt32LE(20) === crcs &&
          bytes === meta.size &&
          size === at + TRAILER_BYTES;
        if (!whole) throw errDataLoss(path, at, "the end of a snapshot is damaged");
        return;
      }
      if (length === 0 || length > CHUNK_BYTES_MAX) throw errDataLoss(path, at, "a snapshot is damaged");
      const crc = header.readUInt32LE(4);
      crcs = crc32(header.subarray(4), crcs);
      const chunk = await content.read(length);
      if (!isChecked && crc32(chunk) !== crc) throw errDataLoss(path, at, "a snapshot is damaged");
      bytes += length;
      at += CHUNK_HEADER_BYTES + length;
      yield chunk;
    }
  } finally {
    await content?.idle();
    await file.close();
  }
}

/** Reads a file sequentially from an offset, with read-ahead. The caller would otherwise wait for the disk twice for each chunk. */
class ContentReader {
  readonly #file: OpenFile;
  readonly #path: string;
  readonly #size: number;
  readonly #reuses: boolean;
  /** File offset of the chunk after the next one. */
  #at: number;
  #buffer: Buffer = Buffer.alloc(0);
  /** What is left of the buffer. */
  #unread: Buffer = this.#buffer;
  /** Holds bytes that span two chunks, if memory is reused. */
  #seam: Buffer = this.#buffer;
  #next: Promise<Buffer>;

  /** @param reuses see `readSnapshotFile` */
  constructor(file: OpenFile, path: string, { from, size, reuses }: { from: number; size: number; reuses: boolean }) {
    this.#file = file;
    this.#path = path;
    this.#at = from;
    this.#size = size;
    this.#reuses = reuses;
    this.#next = this.#readBlock();
  }

  /** Returns the next bytes, which are valid until the next call if memory is reused. @throws QuorateError `damaged` if the file ends before */
  async read(bytes: number): Promise<Buffer> {
    if (this.#unread.length >= bytes) return this.#take(bytes);
    const joined = this.#seam.length >= bytes ? this.#seam.subarray(0, bytes) : Buffer.allocUnsafe(bytes);
    if (this.#reuses && joined.length > this.#seam.length) this.#seam = joined;
    for (let at = 0; at < bytes;) {
      if (this.#unread.length === 0) await this.#advance();
      at += this.#take(Math.min(this.#unread.length, bytes - at)).copy(joined, at);
    }
    return joined;
  }

  /** Resolves when nothing is being read, so that the file can be closed. */
  async idle(): Promise<void> {
    await this.#next.catch(() => undefined);
  }

  #take(bytes: number): Buffer {
    const taken = this.#unread.subarray(0, bytes);
    this.#unread = this.#unread.subarray(bytes);
    return taken;
  }

  async #advance(): Promise<void> {
    const next = await this.#next;
    if (next.length === 0) throw errDataLoss(this.#path, this.#size, "a snapshot is truncated");
    const used = this.#buffer;
    this.#buffer = this.#unread = next;
    this.#next = this.#readBlock(this.#reuses ? used : undefined);
  }

  #readBlock(into?: Buffer): Promise<Buffer> {
    const at = this.#at;
    const bytes = Math.min(READ_BLOCK_BYTES, this.#size - at);
    if (bytes <= 0) return Promise.resolve(Buffer.alloc(0));
    this.#at += bytes;
    const block = readExactly(this.#file, this.#path, at, bytes, into);
    block.catch(() => undefined); // the caller who needs it gets the error
    return block;
  }
}

/** Reads the metadata of a snapshot, without its chunks. @returns undefined if the metadata is damaged */
export async function readSnapshotMeta(fileSystem: FileSystem, path: string): Promise<SnapshotMeta | undefined> {
  const file = await fileSystem.open(path, "read");
  try {
    return (await readHeader(file, path)).found;
  } catch (error) {
    if (isQuorateError(error) && error.reason === "damaged") return undefined;
    throw error;
  } finally {
    await file.close();
  }
}

async function checkHeader(file: OpenFile, path: string, meta: SnapshotMeta): Promise<number> {
  const { found, end } = await readHeader(file, path);
  if (found.id !== meta.id || found.index !== meta.index || found.term !== meta.term) {
    throw errDataLoss(path, HEADER_BYTES, `snapshot "${found.id}" instead of "${meta.id}"`);
  }
  return end;
}

async function readHeader(file: OpenFile, path: string): Promise<{ readonly found: SnapshotMeta; readonly end: number }> {
  const header = await readExactly(file, path, 0, HEADER_BYTES);
  const length = header.readUInt32LE(8);
  if (header.readUInt32LE(0) !== MAGIC || header.readUInt32LE(4) !== VERSION || length > META_BYTES_MAX) {
    throw errDataLoss(path, 0, "the header of a snapshot is damaged");
  }
  const text = await readExactly(file, path, HEADER_BYTES, length);
  if (crc32(text) !== header.readUInt32LE(12)) throw errDataLoss(path, HEADER_BYTES, "the header of a snapshot is damaged");
  return { found: JSON.parse(text.toString()) as SnapshotMeta, end: HEADER_BYTES + length };
}

/** @param into used if it is large enough */
async function readExactly(file: OpenFile, path: string, at: number, bytes: number, into?: Buffer): Promise<Buffer> {
  const buffer = into !== undefined && into.length >= bytes ? into.subarray(0, bytes) : Buffer.allocUnsafe(bytes);
  const got = await file.read(buffer, at);
  if (got !== bytes) throw errDataLoss(path, at + got, "a snapshot is truncated");
  return buffer;
}
