/**
 * Lowers the space quota while the process is about to run out of memory, whatever has used it: leases, watches, connections, or more data
 * than the memory can hold. History then gives way and writes are refused as in any full store, while reads and deletes go on. Otherwise the
 * system would kill the member, and could kill it again after each start.
 *
 * Readers can need more heap than the data has left. Those with long or unread replies are then ended.
 *
 * Only what survives a full collection counts, since the rest of the heap is garbage.
 */
import { type PerformanceEntry, PerformanceObserver, constants } from "node:perf_hooks";
import { getHeapStatistics } from "node:v8";
import { HISTORY_QUOTA_PART } from "../core/replica/limits.ts";
import { HEAP_PART_MAX, type LiveMemory, type Memory, dataBytesMax } from "./memory.ts";

/** The quota is never lowered below this part of the data, because commands that free space need some themselves. */
const DATA_PART_MIN = 0.9;

export interface MemoryGuardOptions {
  readonly memory: Memory;
  /** The quota to enforce while there is enough memory. */
  readonly quotaBytes: number;
  /** Its quota is changed. */
  readonly replica: { quotaBytes: number; readonly store: { sizeInUseBytes(): number; keyCount(): number } };
  /** Ends the readers that keep much in the heap. @returns their number */
  readonly shed: () => number;
  readonly onNotice: (level: "info" | "warn", message: string, details: Record<string, unknown>) => void;
}

/** Bun and Deno do not report collections. */
function reportsCollections(): boolean {
  const { supportedEntryTypes = [] } = PerformanceObserver as { supportedEntryTypes?: readonly string[] };
  return supportedEntryTypes.includes("gc");
}

function isFull(collection: PerformanceEntry): boolean {
  return (collection as { detail?: { kind?: number } }).detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}

/** Adapts the quota of a member to its memory. */
export class MemoryGuard {
  readonly #options: MemoryGuardOptions;
  readonly #observer: PerformanceObserver | null = null;
  /** Whether the lower quota has an effect. */
  #isShort = false;
  /** Whether the last collection has left the quota as it was. */
  #hasWaited = false;

  constructor(options: MemoryGuardOptions) {
    this.#options = options;
    if (!reportsCollections()) return;
    this.#observer = new PerformanceObserver((list) => {
      if (!list.getEntries().some(isFull)) return;
      const { used_heap_size: heapBytes, external_memory: externalBytes } = getHeapStatistics();
      this.collected({ heapBytes, externalBytes });
    });
    this.#observer.observe({ entryTypes: ["gc"] });
  }

  /** Called after a full collection. */
  collected(live: LiveMemory): void {
    const { memory, quotaBytes, replica, shed, onNotice } = this.#options;
    const ended = live.heapBytes > memory.heapBytes * HEAP_PART_MAX ? shed() : 0;
    if (ended > 0)
      onNotice("warn", "the heap is nearly used up: long replies and watches are ended, and clients that do not read", {
        ended,
        ...memory,
      });
    // What they have kept is garbage now, so the quota waits for the next collection. Never twice, since the data may be what grows.
    this.#hasWaited = ended > 0 && !this.#hasWaited;
    if (this.#hasWaited) return;
    const dataBytes = replica.store.sizeInUseBytes();
    const quota = Math.min(
      quotaBytes,
      Math.max(dataBytesMax(memory, live, { bytes: dataBytes, keys: replica.store.keyCount() }), Math.floor(dataBytes * DATA_PART_MIN)),
    );
    replica.quotaBytes = quota;
    const isShort = quota < quotaBytes && dataBytes > quota * HISTORY_QUOTA_PART;
    if (isShort === this.#isShort) return;
    this.#isShort = isShort;
    if (isShort) onNotice("warn", "the memory is nearly used up: the space quota is lowered", { quotaBytes: quota, ...memory });
    else onNotice("info", "there is enough memory again", { quotaBytes: quota });
  }

  close(): void {
    this.#observer?.disconnect();
  }
}
