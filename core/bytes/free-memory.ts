/** Frees an unused buffer without waiting for garbage collection, if the runtime supports that. */
export function freeMemory(memory: ArrayBufferLike): void {
  (memory as { transfer?(bytes: number): unknown }).transfer?.(0);
}
