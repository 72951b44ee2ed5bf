/**
 * Collects a message that arrives in chunks, coalescing small ones. The sender controls the chunk size, and each chunk has up to 200 bytes
 * of overhead, so a megabyte sent byte by byte would otherwise fill the heap.
 */
import type { Bytes } from "./bytes.ts";

/** Adjacent chunks are joined up to this size, so that copying costs no more than receiving. */
const JOINED_BYTES = 1_024;

/** Appends a chunk. @param join must copy */
export function appendChunk<Chunk extends { readonly length: number }>(chunks: Chunk[], chunk: Chunk, join: (all: Chunk[]) => Chunk): void {
  const last = chunks.at(-1);
  if (last === undefined || last.length + chunk.length > JOINED_BYTES) chunks.push(chunk);
  else chunks[chunks.length - 1] = join([last, chunk]);
}

/** Joins by copying. The operator `+` would only link the chunks. */
export const joinBytes = (all: readonly Bytes[]): Bytes => all.join("") as Bytes;
