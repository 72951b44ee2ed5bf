/**
 * Makes memory ready for the state in a large snapshot, while the main thread is still busy with what comes before. Reading zeros into it is
 * enough: the system then finds and clears its pages in the thread that reads.
 */
import { freeMemory } from "../../core/bytes/free-memory.ts";
import { usePrefaultedMemory } from "../../core/bytes/large-memory.ts";
import { BLOCK_BYTES_MAX } from "../../core/store/mvcc/version-block.ts";
import type { FileSystem } from "./file-system.ts";

/** On systems without this file, the main thread does all of the work. */
const ZEROS = "/dev/zero";
/** Number of blocks that are ready before they are needed. */
const AHEAD = 4;
/** The same at a start, where no older state takes memory, and the main thread first reads the log. */
export const AHEAD_AT_START = 12;
/** One store takes half of this in smaller blocks. More is for several namespaces, which may never need a large one. */
const SMALLER_BYTES_MAX = 2 * BLOCK_BYTES_MAX;

/** @param bytes size of the snapshot. The state needs a little more @returns a function that ends this and frees unused memory */
export function touchMemory(fileSystem: FileSystem, bytes: number, ahead = AHEAD): () => Promise<void> {
  // The first blocks of a store are smaller, and together as large as one of these.
  const count = Math.floor(bytes / BLOCK_BYTES_MAX) - 1;
  if (count < 1) return () => Promise.resolve();
  // All at once, because each allocation of this size triggers a garbage collection in V8.
  const untouched = Array.from({ length: count }, () => new ArrayBuffer(BLOCK_BYTES_MAX));
  const touched: ArrayBuffer[] = [];
  let goOn = (): void => {};
  const untilNeeded = (): Promise<void> => (touched.length < ahead ? Promise.resolve() : new Promise((resolve) => void (goOn = resolve)));
  let smallerBytes = 0;
  usePrefaultedMemory((size) => {
    if (size !== BLOCK_BYTES_MAX) {
      if ((smallerBytes += size) > SMALLER_BYTES_MAX) [...untouched.splice(0), ...touched.splice(0)].forEach(freeMemory);
      return undefined;
    }
    goOn();
    return touched.shift() ?? untouched.pop();
  });
  const touching = touchAll(fileSystem, untouched, touched, untilNeeded).catch(() => undefined);
  return async () => {
    usePrefaultedMemory(undefined);
    untouched.splice(0).forEach(freeMemory);
    goOn();
    await touching;
    touched.splice(0).forEach(freeMemory);
  };
}

/** Moves one block after the other from the first list to the second. */
async function touchAll(
  fileSystem: FileSystem,
  untouched: ArrayBuffer[],
  touched: ArrayBuffer[],
  untilNeeded: () => Promise<void>,
): Promise<void> {
  const file = await fileSystem.open(ZEROS, "read");
  try {
    for (let memory = untouched.shift(); memory !== undefined; memory = untouched.shift()) {
      await file.read(new Uint8Array(memory), 0);
      touched.push(memory);
      await untilNeeded();
    }
  } finally {
    await file.close();
  }
}
