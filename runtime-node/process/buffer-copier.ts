/** Copies byte strings with `Buffer`, which is several times faster than the portable code. */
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
    else PORTABLE_COPIER.write(text, data, at); // faster than creating a buffer
  },
  // For bytes from 128 on, this takes a tenth of the time of a TextEncoder.
  writeUtf8: (text, data) =>
    (data instanceof Buffer ? data : Buffer.from(data.buffer, data.byteOffset, data.length)).write(text, 0, "utf8"),
};

/** Installs Node's faster byte operations in the core. */
export function useFastBytes(): void {
  useCopier(BUFFER_COPIER);
  useCrc32(crc32);
  // V8 deoptimizes all code that uses buffers when the first one is detached. Trigger that now, before it can delay requests.
  freeMemory(new ArrayBuffer(1));
}
