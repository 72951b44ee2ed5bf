/**
 * Allocates small arrays consecutively in shared buffers (slabs). The log holds the last 100,000 commands in memory, most shorter than a
 * hundred bytes, and a separate buffer would cost each of them several hundred bytes more.
 *
 * A slab stays in memory as long as any of its arrays, so use an instance only for arrays that are released in roughly allocation order.
 */
import { viewOf } from "./bytes.ts";

const SLAB_BYTES = 64 * 1024;

export class SlabAllocator {
  #free = viewOf(new ArrayBuffer(0)) as Uint8Array<ArrayBuffer>;

  /** Returns free space of at least `bytes`, or undefined if an array of this size should have a buffer of its own. */
  reserve(bytes: number): Uint8Array<ArrayBuffer> | undefined {
    if (bytes > SLAB_BYTES / 8) return undefined;
    if (bytes > this.#free.length) this.#free = viewOf(new ArrayBuffer(SLAB_BYTES)) as Uint8Array<ArrayBuffer>;
    return this.#free;
  }

  /** Allocates the first bytes of the space that `reserve` returned. */
  take(bytes: number): Uint8Array<ArrayBuffer> {
    const taken = new Uint8Array(this.#free.buffer, this.#free.byteOffset, bytes);
    this.#free = this.#free.subarray(bytes);
    return taken;
  }
}
