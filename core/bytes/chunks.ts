/**
 * Collects a message that arrives in pieces. A sender decides how small they are, and each takes up to 200 bytes besides its own. So a megabyte
 * that is sent byte by byte would fill the heap, unless small pieces are joined as they come.
 */
import type { Bytes } from "./bytes.ts";

/** Neighbours are joined up to this size, so that copying them costs no more than receiving them. */
const JOINED_BYTES = 1_024;

/** Adds a piece at the end. @param join must copy */
export function addPiece<Piece extends { readonly length: number }>(pieces: Piece[], piece: Piece, join: (all: Piece[]) => Piece): void {
  const last = pieces.at(-1);
  if (last === undefined || last.length + piece.length > JOINED_BYTES) pieces.push(piece);
  else pieces[pieces.length - 1] = join([last, piece]);
}

/** Joins by copying. The operator `+` would only link the pieces. */
export const joinBytes = (all: readonly Bytes[]): Bytes => all.join("") as Bytes;
