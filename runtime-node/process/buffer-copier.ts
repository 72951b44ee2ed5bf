/** Copies byte strings with `Buffer`, which does it several times faster than what all hosts have in common. */
import { crc32 } from "node:zlib";
import { type BytesCopier, PORTABLE_COPIER, useCopier } from "../../core/bytes/bytes.ts";
import { useCrc32 } from "../../core/bytes/crc32.ts";
import { freeMemory } from "../../core/bytes/free-memory.ts";

/** What `toString("latin1", from, to)` calls. It is not documented, but calling it directly takes half the time. */
type Slice = (this: Buffer, from: number, to: number) => string;

const given = (Buffer.prototype as { latin1Slice?: Slice }).latin1Slice;
const slice: Slice =
  given?.call(Buffer.from("a\xffb", "latin1"), 1, 2) === "\xff"
    ? given
    : function (from, to) {
        return this.toString("latin1", from, to);
      };

export const BUFFER_COPIER: BytesCopier = {
  view: (memory) => Buffer.from(memory),
  read: (data, from, to) => slice.call(data instanceof Buffer ? data : Buffer.from(data.buffer, data.byteOffset, data.length), from, to),
  write(text, data, at) {
    if (data instanceof Buffer) data.write(text, at, "latin1");
    else PORTABLE_COPIER.write(text, data, at); // faster than making a buffer
  },
  // For bytes from 128 on, this takes a tenth of the time of a TextEncoder.
  writeUtf8: (text, data) =>
    (data instanceof Buffer ? data : Buffer.from(data.buffer, data.byteOffset, data.length)).write(text, 0, "utf8"),
};

/** Lets the core work on bytes with what Node has for it. */
export function useFastBytes(): void {
  useCopier(BUFFER_COPIER);
  useCrc32(crc32);
  // The first time that memory is freed, V8 throws away all optimized code that uses any. Now there is none; later, requests would wait.
  freeMemory(new ArrayBuffer(1));
}
