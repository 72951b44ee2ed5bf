/**
 * Collects a message that arrives in chunks, coalescing small ones. The sender controls the chunk size, and each chunk has up to 200 bytes
 * of overhead, so a megabyte sent byte by byte would otherwise fill the heap.
 */
import type { Bytes } from "./bytes.ts";

/** Adjacent chunks are joined up to this size, so that copying costs no more than receiving. */
const JOINED_BYTES = 1_024;

/** Appends a chunk. @param join must copy */
export function addPiece<Piece extends { readonly length: number }>(pieces: Piece[], piece: Piece, join: (all: Piece[]) => Piece): void {
  const last = pieces.at(-1);
  if (last === undefined || last.length + piece.length > JOINED_BYTES) pieces.push(piece);
  else pieces[pieces.length - 1] = join([last, piece]);
}

/** Joins by copying. The operator `+` would only link the chunks. */
export const joinBytes = (all: readonly Bytes[]): Bytes => all.join("") as Bytes;
