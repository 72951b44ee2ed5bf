/**
 * Lowers the space quota while the process is about to run out of memory, whatever has used it: leases, watches, connections, or more data
 * than the memory can hold. History then gives way and writes are refused as in any full store, while reads and deletes go on. Otherwise the
 * system would kill the member, and could kill it again after each start.
 *
 * Readers take memory only for a while, which must not cost writers their space, or the store its history. So the quota goes down late,
 * unless the memory is used up. Those with long or unread replies are ended first then.
 *
 * Only what survives a full collection counts, since the rest of the heap is garbage. Only Node reports collections, so the guard polls
 * elsewhere (memory-poller.ts).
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
/** From these parts of the heap on, further watches are refused. Above 0.8, V8 ends a process whose collections keep freeing little. */
const LITTLE_HEAP_PART = 0.7; // below it, the poller counts garbage too
const NO_HEAP_PART = 0.74;
/** Memory that is taken for longer is not expected back. */
const PASSING_MS = 30_000;
/** While memory is short, a collection is forced after this time, and then ever more rarely. Refused writes leave little garbage. */
const FIRST_LOOK_MS = 2_000;
const LOOK_MS_MAX = 600_000;

export interface MemoryGuardOptions {
  readonly memory: Memory;
  /** The quota to enforce while there is enough memory. */
  readonly quotaBytes: number;
  /** Its quota is changed. */
  readonly replica: { quotaBytes: number; readonly store: { sizeInUseBytes(): number; keyCount(): number } };
  /** Ends the readers that keep much in the heap. @returns their number */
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
  /** Since when all collections have called for a lower one. */
  #lowSinceMs: number | null = null;
  /** Whether the lower quota has an effect, and whether watches are refused. */
  #isShort = false;
  #isShortOfHeap = false;
  /** Set while one of them is true. */
  #nextLook: NodeJS.Timeout | null = null;
  /** Those that were open at the last collection. */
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
    if (isAnyShort !== (this.#nextLook !== null)) this.#lookAgain(isAnyShort ? FIRST_LOOK_MS : null);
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
    // What they have kept is garbage now, so the quota waits for the next collection. Never twice, since the data may be what grows.
    this.#hasWaited = ended > 0 && !this.#hasWaited;
    if (this.#hasWaited) return;
    const dataBytes = replica.store.sizeInUseBytes();
    const fitting = dataBytesMax(memory, live, { bytes: dataBytes, keys: replica.store.keyCount() });
    const wanted = Math.min(quotaBytes, Math.max(fitting, Math.floor(dataBytes * DATA_PART_MIN)));
    const quota = this.#mayPass(wanted) && !isUsedUp(memory, live) ? this.#quota! : wanted;
    replica.quotaBytes = this.#quota = quota;
    const isShort = quota < quotaBytes && dataBytes > quota * HISTORY_QUOTA_PART;
    if (isShort === this.#isShort) return;
    this.#isShort = isShort;
    this.#lookAgain(null); // to begin with short pauses again
    if (isShort) onNotice("warn", "the memory is nearly used up: the space quota is lowered", { quotaBytes: quota, ...memory });
    else onNotice("info", "there is enough memory again", { quotaBytes: quota });
  }

  /** Whether this quota is lower than the present one, for a reason that may be over soon. */
  #mayPass(quota: number): boolean {
    const now = performance.now();
    this.#lowSinceMs = this.#quota !== null && quota < this.#quota ? (this.#lowSinceMs ?? now) : null;
    if (this.#lowSinceMs === null) return false;
    if (now - this.#lowSinceMs < PASSING_MS) return true;
    this.#lowSinceMs = null;
    return false;
  }

  /** @param ms null: not at all */
  #lookAgain(ms: number | null): void {
    clearInterval(this.#nextLook ?? undefined);
    let waitedMs = 0;
    const look = (dueMs: number): void => {
      // When most watches have ended, there is probably enough memory again.
      if ((waitedMs += FIRST_LOOK_MS) < dueMs && this.#options.watches() >= this.#watches / 2) return;
      this.#lookAgain(Math.min(2 * dueMs, LOOK_MS_MAX));
      if (this.#poller === null) (this.#options.collect ?? collectGarbage)();
      else this.#poller.collect();
    };
    this.#nextLook = ms === null ? null : setInterval(look, FIRST_LOOK_MS, ms).unref();
  }

  close(): void {
    this.#lookAgain(null);
    this.#observer?.disconnect();
    this.#poller?.close();
  }
}
