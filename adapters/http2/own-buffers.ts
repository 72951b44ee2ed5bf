/** Buffers socket data compactly. A small slice would retain its whole read buffer, or a whole slab of Node's pool. */
import { Buffer } from "node:buffer";
import { appendChunk } from "../../core/bytes/chunks.ts";

function copyOf(all: readonly Buffer[]): Buffer {
  const copy = Buffer.allocUnsafeSlow(all.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const one of all) at += one.copy(copy, at);
  return copy;
}

/** Appends a chunk, copying where needed so that the list retains little more than its bytes. */
export function holdChunk(held: Buffer[], chunk: Buffer): void {
  appendChunk(held, chunk, copyOf);
  if (held.at(-1) === chunk && chunk.length * 2 < chunk.buffer.byteLength) held[held.length - 1] = copyOf([chunk]);
}
