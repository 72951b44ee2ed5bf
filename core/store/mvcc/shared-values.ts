/**
 * Caches recently read large values. When a thousand clients request the same value, each queued response would otherwise hold its own copy
 * on the heap.
 */
import { type Bytes, bytesFrom } from "../../bytes/bytes.ts";

/** Smaller values are not cached. */
export const SHARED_VALUE_BYTES = 16 * 1024;
/** Fits a few values of the maximum size. */
export const SHARED_BYTES_MAX = 8 * 1024 * 1024;

/** Memory in which no value is ever overwritten. */
export interface ValueMemory {
  /** A unique ID. Unlike a reference, it does not retain the memory. */
  readonly serial: number;
  readonly bytes: Uint8Array;
}

/** Shared by all stores, as the heap is. Oldest first. */
const values = new Map<string, Bytes>();
let allBytes = 0;

/** Reads a large value through the cache. */
export function sharedValue({ serial, bytes }: ValueMemory, from: number, to: number): Bytes {
  const name = `${serial} ${from}`;
  let value = values.get(name);
  if (value !== undefined) return value;
  values.set(name, (value = bytesFrom(bytes, from, to)));
  allBytes += value.length;
  for (const [oldest, { length }] of values) {
    if (allBytes <= SHARED_BYTES_MAX) break;
    values.delete(oldest);
    allBytes -= length;
  }
  return value;
}
