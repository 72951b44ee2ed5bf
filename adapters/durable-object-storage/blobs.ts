/** Converts between byte strings and BLOB columns. With the portable functions, that would take most of the time of a checkpoint. */
import { type Bytes, fromUint8Array, toUint8Array } from "../../core/bytes/bytes.ts";
import type { SqlValue } from "./sql-database.ts";

interface NodeBuffer {
  write(text: string, encoding: "latin1"): number;
  toString(encoding: "latin1"): string;
}

/** A global on Workers with `nodejs_compat`. */
const { Buffer: buffers } = globalThis as { Buffer?: { from(memory: ArrayBuffer): NodeBuffer } };

/** From this length on, creating a buffer is faster than a loop. */
const NATIVE_BYTES_MIN = 256;

export function blob(bytes: Bytes): ArrayBuffer {
  if (buffers === undefined || bytes.length < NATIVE_BYTES_MIN) return toUint8Array(bytes).buffer;
  const memory = new ArrayBuffer(bytes.length);
  buffers.from(memory).write(bytes, "latin1");
  return memory;
}

export function bytesOf(value: SqlValue | undefined): Bytes {
  const memory = value as ArrayBuffer;
  if (buffers === undefined || memory.byteLength < NATIVE_BYTES_MIN) return fromUint8Array(new Uint8Array(memory));
  return buffers.from(memory).toString("latin1") as Bytes;
}
