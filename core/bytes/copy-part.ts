/** Copies bytes between views. */

/** Up to this length, copying word by word is faster than creating a view of the source range. */
const WORDS_MAX = 600;

/** Copies the bytes [from, to) to an offset in another view, which must be large enough. */
export function copyPart(source: DataView, from: number, to: number, into: DataView, at: number): void {
  const length = to - from;
  if (length > WORDS_MAX) {
    new Uint8Array(into.buffer, into.byteOffset + at, length).set(new Uint8Array(source.buffer, source.byteOffset + from, length));
    return;
  }
  const shift = at - from;
  let next = from;
  for (const end = to - 7; next < end; next += 8) into.setBigInt64(next + shift, source.getBigInt64(next));
  for (; next < to; next++) into.setUint8(next + shift, source.getUint8(next));
}
