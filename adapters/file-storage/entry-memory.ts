/** Decides in which memory the data of recovered entries stays: in that into which the segments were read, or in a copy. */
import { freeMemory } from "../../core/bytes/free-memory.ts";
import type { Entry } from "../../core/raft/types.ts";
import { NOT_NEEDED } from "./records.ts";

/** Memory for the data of small entries. It is free when none of them is needed any more. */
const SHARED_BYTES = 1 << 16;
/** The memory of a segment is kept if entries fill this part of it. */
const FILLED_PART = 0.75;

/**
 * Frees the memory of segments that is mostly unused, or has entries that a snapshot covers, or the padding of small batches.
 * @param entries views of that memory. Those in what is freed are replaced with copies
 */
export function freeSparse(memories: readonly ArrayBufferLike[], entries: Entry[]): void {
  const filled = new Map(memories.map((memory) => [memory, 0]));
  for (const { data } of entries) if (data !== NOT_NEEDED) filled.set(data.buffer, filled.get(data.buffer)! + data.length);
  const sparse = new Set(memories.filter((memory) => filled.get(memory)! < memory.byteLength * FILLED_PART));
  // Buffers, from which strings are read fastest.
  let shared = Buffer.alloc(0);
  let at = 0;
  entries.forEach(({ term, index, kind, data }, position) => {
    if (!sparse.has(data.buffer)) return;
    if (at + data.length > shared.length) [shared, at] = [Buffer.allocUnsafeSlow(Math.max(SHARED_BYTES, data.length)), 0];
    shared.set(data, at);
    entries[position] = { term, index, kind, data: shared.subarray(at, (at += data.length)) };
  });
  sparse.forEach(freeMemory);
}
