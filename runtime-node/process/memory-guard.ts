/**
 * Lowers the space quota when the process is about to run out of memory, whether to leases, watches, connections or data. As in any full
 * store, history is then compacted and writes are refused, while reads and deletes continue. Otherwise the OOM killer could end the member
 * after every start.
 *
 * Readers use memory only briefly, which must not cost quota or history. So the quota drops after a delay, unless memory is exhausted. In
 * that case long and unread replies are aborted first.
 *
 * Only memory that survives a full collection counts. Deno and Bun do not report collections, so memory-poller.ts polls there.
 */
import { type PerformanceEntry, PerformanceObserver, constants } from "node:perf_hooks";
import { getHeapStatistics } from "node:v8";
import { HISTORY_QUOTA_PART } from "../../core/replica/limits.ts";
import type { MemoryLeft } from "../../core/store/watch/watch-count.ts";
import { hostOf } from "../host.ts";
import { MemoryPoller, collectGarbage } from "./memory-poller.ts";
import { HEAP_PART_MAX, type LiveMemory, type Memory, dataBytesMax, isUsedUp } from "./memory.ts";

/** The quota is never lowered below this part of the data, because commands that free space need some themselves. */
const DATA_PART_MIN = 0.9;
/** Heap fractions above which new watches are refused. Above 0.8, V8 aborts if collections keep freeing little. */
const LITTLE_HEAP_PART = 0.7; // below it, the poller counts garbage too
const NO_HEAP_PART = 0.74;
/** Memory use that lasts longer is not a transient spike. */
const SPIKE_MS = 30_000;
/**
 * Under memory pressure, a collection is forced after this time, then with backoff. Refused writes create too little garbage to cause one.
 */
const RECHECK_MS = 2_000;
const RECHECK_MS_MAX = 600_000;

export interface MemoryGuardOptions {
  readonly memory: Memory;
  /** The quota to enforce while there is enough memory. */
  readonly quotaBytes: number;
  /** Its quota is changed. */
  readonly replica: { quotaBytes: number; readonly store: { sizeInUseBytes(): number; keyCount(): number } };
  /** Aborts the readers that use much heap. @returns their number */
  readonly shed: () => number;
  /** Called after each collection, to refuse further watches. */
  readonly setHeapLeft: (left: MemoryLeft) => void;
  /** Number of open watches. */
  readonly watches: () => number;
  /** Starts a full collection. Default: that of the runtime. */
  readonly collect?: () => void;
  readonly onNotice: (level: "info" | "warn", message: string, details: Record<string, unknown>) => void;
}

function isFull(collection: PerformanceEntry): boolean {
  return (collection as { detail?: { kind?: number } }).detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}

/** Adapts the quota of a member to its memory. */
export class MemoryGuard {
  readonly #options: MemoryGuardOptions;
  readonly #observer: PerformanceObserver | null = null;
  readonly #poller: MemoryPoller | null = null;
  /** The quota after the last collection; null before the first one. */
  #quota: number | null = null;
  /** Since when every collection has called for a lower quota. */
  #lowSinceMs: number | null = null;
  /** Whether the lower quota has an effect, and whether watches are refused. */
  #isShort = false;
  #isShortOfHeap = false;
  /** Set while one of them is true. */
  #recheckTimer: NodeJS.Timeout | null = null;
  /** Open watches at the last collection. */
  #watches = 0;
  /** Whether the last collection has left the quota as it was. */
  #hasWaited = false;

  constructor(options: MemoryGuardOptions) {
    this.#options = options;
    // Not by `supportedEntryTypes`: Deno lists "gc" there, but never reports one.
    if (hostOf(process.versions).name !== "Node") {
      this.#poller = new MemoryPoller(options.memory, (live) => this.collected(live));
      return;
    }
    this.#observer = new PerformanceObserver((list) => {
      if (!list.getEntries().some(isFull)) return;
      const { used_heap_size: heapBytes, external_memory: externalBytes } = getHeapStatistics();
      this.collected({ heapBytes, externalBytes });
    });
    this.#observer.observe({ entryTypes: ["gc"] });
  }

  /** Called after a full collection. */
  collected(live: LiveMemory): void {
    this.#watches = this.#options.watches();
    this.#guardHeap(live);
    this.#guardQuota(live);
    const isAnyShort = this.#isShort || this.#isShortOfHeap;
    if (isAnyShort !== (this.#recheckTimer !== null)) this.#recheckAfter(isAnyShort ? RECHECK_MS : null);
  }

  #guardHeap(live: LiveMemory): void {
    const { memory, setHeapLeft } = this.#options;
    const part = live.heapBytes / memory.heapBytes;
    this.#isShortOfHeap = part > LITTLE_HEAP_PART;
    setHeapLeft(part > NO_HEAP_PART ? "none" : this.#isShortOfHeap ? "little" : "enough");
  }

  #guardQuota(live: LiveMemory): void {
    const { memory, quotaBytes, replica, shed, onNotice } = this.#options;
    const ended = live.heapBytes > memory.heapBytes * HEAP_PART_MAX ? shed() : 0;
    if (ended > 0)
      onNotice("warn", "the heap is nearly used up: long replies and watches are ended, and clients that do not read", {
        ended,
        ...memory,
      });
    // The shed memory is garbage now, so wait for the next collection. Never twice in a row, since the data may be growing.
    this.#hasWaited = ended > 0 && !this.#hasWaited;
    if (this.#hasWaited) return;
    const dataBytes = replica.store.sizeInUseBytes();
    const fitting = dataBytesMax(memory, live, { bytes: dataBytes, keys: replica.store.keyCount() });
    const wanted = Math.min(quotaBytes, Math.max(fitting, Math.floor(dataBytes * DATA_PART_MIN)));
    const quota = this.#mayBeSpike(wanted) && !isUsedUp(memory, live) ? this.#quota! : wanted;
    replica.quotaBytes = this.#quota = quota;
    const isShort = quota < quotaBytes && dataBytes > quota * HISTORY_QUOTA_PART;
    if (isShort === this.#isShort) return;
    this.#isShort = isShort;
    this.#recheckAfter(null); // resets the backoff
    if (isShort) onNotice("warn", "the memory is nearly used up: the space quota is lowered", { quotaBytes: quota, ...memory });
    else onNotice("info", "there is enough memory again", { quotaBytes: quota });
  }

  /** Whether this quota is lower than the current one because of a possibly transient spike. */
  #mayBeSpike(quota: number): boolean {
    const now = performance.now();
    this.#lowSinceMs = this.#quota !== null && quota < this.#quota ? (this.#lowSinceMs ?? now) : null;
    if (this.#lowSinceMs === null) return false;
    if (now - this.#lowSinceMs < SPIKE_MS) return true;
    this.#lowSinceMs = null;
    return false;
  }

  /** @param ms null cancels the check */
  #recheckAfter(ms: number | null): void {
    clearInterval(this.#recheckTimer ?? undefined);
    let waitedMs = 0;
    const recheck = (dueMs: number): void => {
      // When most watches have ended, there is probably enough memory again.
      if ((waitedMs += RECHECK_MS) < dueMs && this.#options.watches() >= this.#watches / 2) return;
      this.#recheckAfter(Math.min(2 * dueMs, RECHECK_MS_MAX));
      if (this.#poller === null) (this.#options.collect ?? collectGarbage)();
      else this.#poller.collect();
    };
    this.#recheckTimer = ms === null ? null : setInterval(recheck, RECHECK_MS, ms).unref();
  }

  close(): void {
    this.#recheckAfter(null);
    this.#observer?.disconnect();
    this.#poller?.close();
  }
}
