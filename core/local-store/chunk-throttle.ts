/**
 * Limits how many long responses are encoded at the same time. Each holds its last chunk, up to a megabyte, while it waits for its next time
 * slice, so a thousand readers of one large value would fill the heap. A semaphore counts those bytes, and only new responses wait for it.
 * A response that waits for its client holds no permits.
 */
import type { Flow } from "../flow/fair-queue.ts";
import type { Semaphore } from "../flow/semaphore.ts";

/** The assumed chunk size until a response has produced `SAMPLE_BYTES`, because a short header says nothing about the rest. */
export const UNKNOWN_BYTES = 1024 * 1024;
const SAMPLE_BYTES = 16 * 1024;

/** Throttles one response. It needs no cleanup, so the response may be abandoned between any two chunks. */
export interface ChunkThrottle {
  /** Holds permits for the last chunk during `step`. The first call waits until the response may start. */
  next<T>(step: () => T | Promise<T>): T | Promise<T>;
  /** Reports the length of the chunk that was just encoded. */
  encoded(length: number): void;
}

/** For responses that never wait. */
export const UNTHROTTLED: ChunkThrottle = { next: (step) => step(), encoded: () => {} };

/** Backpressure from the send buffers of all connections. It slows large responses down, but never stops them. */
export interface Backlog {
  /** @returns a promise if large responses should wait. Call again when it has resolved */
  wait(): Promise<void> | undefined;
  /** Reports bytes that were encoded for sending. */
  encoded(bytes: number): void;
}

/** Creates the throttle of a new response. @param semaphore one permit per byte */
export function throttleChunks(semaphore: Semaphore, backlog?: Backlog, flow?: Flow): ChunkThrottle {
  let [hasStarted, totalBytes, chunkBytes] = [false, 0, UNKNOWN_BYTES];
  return {
    next: async (step) => {
      const weight = chunkBytes;
      if (hasStarted) semaphore.charge(weight);
      else {
        if (!semaphore.tryAcquire(weight)) await semaphore.acquire({ weight, flow });
        for (let wait = backlog?.wait(); wait !== undefined; wait = backlog?.wait()) await wait;
        hasStarted = true;
      }
      try {
        return await step();
      } finally {
        semaphore.release(weight);
      }
    },
    encoded: (length) => {
      // Only the start of a response counts, or one very long response would delay all others.
      if (totalBytes < UNKNOWN_BYTES) backlog?.encoded(length);
      totalBytes += length;
      if (totalBytes >= SAMPLE_BYTES) chunkBytes = length;
    },
  };
}
