/**
 * Node sizes its heap from `process.constrainedMemory()`, which takes a reservation in cgroup v1 for a limit. The heap would then bound the
 * quota far below what the container may use. Its size can only be set at launch, so the process re-executes itself.
 */
import { hostOf } from "../host.ts";
import { type Memory, chosenHeapBytes, memoryOfProcess } from "./memory.ts";

const MIB = 2 ** 20;
/** By default, Node's heap is half of the memory, up to this. */
const HEAP_MIB_MAX = 4_096;

/** @param seenBytes the limit that Node has seen, or 0 @returns undefined if the heap needs no correction */
export function correctedHeapMib(seenBytes: number, { totalBytes, heapBytes }: Memory): number | undefined {
  const mib = Math.min(HEAP_MIB_MAX, Math.floor(totalBytes / 2 / MIB));
  return seenBytes > 0 && seenBytes < totalBytes && mib * MIB > heapBytes ? mib : undefined;
}

/** Re-executes the command if a reservation has shrunk its heap, unless the operator has chosen a size. Call it before anything is opened. */
export function correctHeapSize(): void {
  // With `send`, the parent process has a channel to this one, which would be closed.
  if (hostOf(process.versions).name !== "Node" || process.send !== undefined || Number.isFinite(chosenHeapBytes())) return;
  const mib = correctedHeapMib(process.constrainedMemory(), memoryOfProcess());
  if (mib === undefined) return;
  const [program, ...args] = process.argv;
  try {
    process.execve?.(process.execPath, [program!, ...process.execArgv, `--max-old-space-size=${mib}`, ...args], process.env);
  } catch {
    // Node refuses it in a worker thread, and if the process may not start others. The quota then follows the smaller heap.
  }
}
