/** Splits a snapshot into its frames, and checks the CRC of each. See docs/formats/snapshot.md. */
import { viewOf } from "../../bytes/bytes.ts";
import { crc32 } from "../../bytes/crc32.ts";
import { errMalformed } from "../../bytes/msgpack.ts";
import { FRAME_BYTES_MAX, FRAME_HEAD_BYTES } from "./snapshot.ts";

export interface Frame {
  readonly tag: number;
  readonly body: Uint8Array;
  readonly crc: number;
  /** Position of the frame in the stream. */
  readonly position: number;
}

/** Splits a stream into frames. Only frames that span chunks are copied, into a reused buffer. */
export class FrameSplitter {
  #buffer: Uint8Array = new Uint8Array(0);
  /** Holds the unread bytes: either `#buffer` or the last chunk. */
  #held: Uint8Array = this.#buffer;
  #from = 0;
  #to = 0;
  /** Length of the next frame, as far as it is known. */
  #wanted = FRAME_HEAD_BYTES;
  /** Stream position of the first buffered byte. */
  position = 0;

  get rest(): number {
    return this.#to - this.#from;
  }

  /** @param chunk must not change until `next` returns undefined, which must happen before the next `add` */
  add(chunk: Uint8Array): void {
    if (this.rest === 0) {
      [this.#held, this.#from, this.#to] = [chunk, 0, chunk.length];
      return;
    }
    if (this.#to + chunk.length > this.#buffer.length) this.#reserve(chunk.length);
    this.#buffer.set(chunk, this.#to);
    this.#to += chunk.length;
  }

  /** Copies the beginning of a frame out of the last chunk. @returns undefined */
  #bufferTail(): undefined {
    if (this.#held === this.#buffer || this.rest === 0) return;
    this.#reserve(0);
  }

  #reserve(bytes: number): void {
    const buffered = this.#held.subarray(this.#from, this.#to);
    const needed = buffered.length + bytes;
    // Allocate at most twice the bytes received, whatever length a damaged frame claims.
    if (needed > this.#buffer.length) this.#buffer = viewOf(new ArrayBuffer(Math.max(needed, Math.min(this.#wanted + bytes, 2 * needed))));
    this.#buffer.set(buffered);
    this.#held = this.#buffer;
    this.#from = 0;
    this.#to = buffered.length;
  }

  /** The next frame, which is valid until the next call; undefined if it is not complete yet. */
  next(): Frame | undefined {
    this.#wanted = FRAME_HEAD_BYTES;
    const held = this.#held.subarray(this.#from, this.#to);
    if (held.length < FRAME_HEAD_BYTES) return this.#bufferTail();
    const view = new DataView(held.buffer, held.byteOffset, held.length);
    const length = view.getUint32(1);
    if (length > FRAME_BYTES_MAX) throw errMalformed(`a frame of ${length} bytes at byte ${this.position} of the snapshot`);
    this.#wanted = FRAME_HEAD_BYTES + length;
    if (held.length < this.#wanted) return this.#bufferTail();
    const frame = {
      tag: view.getUint8(0),
      body: held.subarray(FRAME_HEAD_BYTES, this.#wanted),
      crc: view.getUint32(5),
      position: this.position,
    };
    if (crc32(frame.body, crc32(Uint8Array.of(frame.tag))) !== frame.crc) {
      throw errMalformed(`the CRC of the frame at byte ${this.position} of the snapshot does not match`);
    }
    this.#from += this.#wanted;
    this.position += this.#wanted;
    return frame;
  }
}
