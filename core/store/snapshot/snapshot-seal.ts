/**
 * Padding and a SHA-256 checksum at the end of a snapshot that is saved as a file. `etcdctl snapshot save` considers a file complete if its
 * size is a multiple of 512 plus 32 bytes, because etcd's database consists of pages; the padding provides this. See
 * docs/formats/snapshot.md.
 */

import { errMalformed } from "../../bytes/msgpack.ts";
import { assert } from "../../invariant.ts";

/** An incremental hash function. */
export interface Hasher {
  update(chunk: Uint8Array): unknown;
  /** 32 bytes. */
  digest(): Uint8Array;
}

/** Length of the checksum. */
export const HASH_BYTES = 32;
const PAGE_BYTES = 512;
/** The last two bytes of the padding contain its length, which shows where the snapshot ends. */
const LENGTH_BYTES = 2;
/** Number of bytes at the end of a file that `sealedBytes` needs. */
export const SEAL_BYTES_MIN = LENGTH_BYTES + HASH_BYTES;
/** Upper bound for the size of padding and checksum. */
const SEAL_BYTES_MAX = PAGE_BYTES + SEAL_BYTES_MIN;

/** Computes padding and checksum while a snapshot is being written. */
export class Seal {
  readonly #hasher: Hasher;
  #bytes = 0;

  constructor(hasher: Hasher) {
    this.#hasher = hasher;
  }

  add(chunk: Uint8Array): void {
    this.#hasher.update(chunk);
    this.#bytes += chunk.length;
  }

  /** Returns the padding and checksum to append. Call only once. */
  end(): [padding: Uint8Array, hash: Uint8Array] {
    const over = (this.#bytes + LENGTH_BYTES) % PAGE_BYTES;
    const padding = new Uint8Array(LENGTH_BYTES + (over === 0 ? 0 : PAGE_BYTES - over));
    const total = this.#bytes + padding.length;
    assert(total % PAGE_BYTES === 0, () => `a sealed snapshot of ${total} bytes does not consist of pages, and would count as cut off`);
    new DataView(padding.buffer).setUint16(padding.length - LENGTH_BYTES, padding.length);
    this.#hasher.update(padding);
    return [padding, this.#hasher.digest()];
  }
}

/** Appends padding and checksum to the chunks of a snapshot. */
export async function* sealed(chunks: AsyncIterable<Uint8Array>, hasher: Hasher): AsyncGenerator<Uint8Array, void, void> {
  const seal = new Seal(hasher);
  for await (const chunk of chunks) {
    seal.add(chunk);
    yield chunk;
  }
  yield* seal.end();
}

/** Appends the checksum alone, for a format that has a suitable size. */
export async function* hashed(chunks: AsyncIterable<Uint8Array>, hasher: Hasher): AsyncGenerator<Uint8Array, void, void> {
  for await (const chunk of chunks) {
    hasher.update(chunk);
    yield chunk;
  }
  yield hasher.digest();
}

/**
 * Finds the end of the snapshot in a file.
 * @param fileBytes size of the whole file
 * @param end the last `SEAL_BYTES_MIN` bytes of the file
 * @returns size of the snapshot without padding and checksum; undefined if the file does not end with them
 */
export function sealedBytes(fileBytes: number, end: Uint8Array): number | undefined {
  if (end.length < SEAL_BYTES_MIN || fileBytes % PAGE_BYTES !== HASH_BYTES) return undefined;
  const padding = new DataView(end.buffer, end.byteOffset).getUint16(end.length - SEAL_BYTES_MIN);
  const bytes = fileBytes - HASH_BYTES - padding;
  return padding >= LENGTH_BYTES && padding < PAGE_BYTES + LENGTH_BYTES && bytes >= 0 ? bytes : undefined;
}

/**
 * Verifies and strips the checksum of a streamed file. The data must not be trusted before the stream ends.
 * @throws QuorateError malformed at the end if the checksum is missing or wrong
 */
export async function* unsealing(file: AsyncIterable<Uint8Array>, hasher: Hasher): AsyncGenerator<Uint8Array, void, void> {
  let held = new Uint8Array(0);
  let bytes = 0;
  for await (const chunk of file) {
    bytes += chunk.length;
    const joined = new Uint8Array(held.length + chunk.length);
    joined.set(held);
    joined.set(chunk, held.length);
    const certain = Math.max(0, joined.length - SEAL_BYTES_MAX);
    held = joined.slice(certain);
    if (certain === 0) continue;
    hasher.update(joined.subarray(0, certain));
    yield joined.subarray(0, certain);
  }
  const snapshotBytes = sealedBytes(bytes, held.subarray(Math.max(0, held.length - SEAL_BYTES_MIN)));
  checkSeal(snapshotBytes, held, hasher);
  yield held.subarray(0, held.length - (bytes - snapshotBytes));
}

/** @param end the unhashed tail of the file, including the checksum @throws QuorateError malformed */
function checkSeal(snapshotBytes: number | undefined, end: Uint8Array, hasher: Hasher): asserts snapshotBytes is number {
  if (snapshotBytes === undefined) throw errMalformed("the file does not end with a checksum");
  hasher.update(end.subarray(0, end.length - HASH_BYTES));
  const [found, expected] = [hasher.digest(), end.subarray(end.length - HASH_BYTES)];
  if (expected.some((byte, at) => byte !== found[at])) throw errMalformed("the checksum at the end of the file does not match its content");
}
