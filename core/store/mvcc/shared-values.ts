/**
 * The large values that were read last. When a thousand clients ask for the same one, each would otherwise have a copy of its own in the heap
 * while it waits for its turn.
 */
import { type Bytes, bytesFrom } from "../../bytes/bytes.ts";

/** Smaller values are read anew each time. */
export const SHARED_VALUE_BYTES = 16 * 1024;
/** A few of the largest values. */
export const SHARED_BYTES_MAX = 8 * 1024 * 1024;

/** Memory in which no value is ever overwritten. */
export interface ValueMemory {
  /** No other has had it. Unlike a reference, it does not keep the memory. */
  readonly serial: number;
  readonly bytes: Uint8Array;
}

/** Of all stores, since they share the heap. The oldest first. */
const values = new Map<string, Bytes>();
let allBytes = 0;

/** Reads a large value, or returns the string that it was read into before. */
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
