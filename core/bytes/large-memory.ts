/**
 * Allocates large buffers. The page fault on the first write to a new page costs more than the write itself, so a runtime can supply
 * pre-faulted buffers.
 */

/** Supplies a pre-faulted buffer. @returns undefined if there is none of this size */
export type PrefaultedMemory = (bytes: number) => ArrayBuffer | undefined;

let ready: PrefaultedMemory | undefined;

/** Called by a runtime before it loads a large state, and afterwards with undefined. The buffers must be zero-filled. */
export function usePrefaultedMemory(from: PrefaultedMemory | undefined): void {
  ready = from;
}

/** Like `new ArrayBuffer(bytes)`. */
export function newMemory(bytes: number): ArrayBuffer {
  return ready?.(bytes) ?? new ArrayBuffer(bytes);
}
