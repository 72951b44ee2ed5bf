/** Keeps data from a socket without what was read with it. A small part would keep all of that in memory, and so would a part of Node's pool. */
import { Buffer } from "node:buffer";
import { addPiece } from "../../core/bytes/chunks.ts";

function copyOf(all: readonly Buffer[]): Buffer {
  const copy = Buffer.allocUnsafeSlow(all.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const one of all) at += one.copy(copy, at);
  return copy;
}

/** Adds a chunk to those that are held, which then take little more memory than their bytes. */
export function holdChunk(held: Buffer[], chunk: Buffer): void {
  addPiece(held, chunk, copyOf);
  if (held.at(-1) === chunk && chunk.length * 2 < chunk.buffer.byteLength) held[held.length - 1] = copyOf([chunk]);
}
