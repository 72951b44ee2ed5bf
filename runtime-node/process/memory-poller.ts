/**
 * Polls memory use on Deno and Bun, which neither report garbage collections nor collect in time for a container's limit. Near the limit it
 * forces a collection, which briefly blocks the process.
 */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { type LiveMemory, type Memory, OWN_OUTSIDE_BYTES } from "./memory.ts";

/** A poll takes 0.1 ms. */
const POLL_MS = 100;
/** Below this part of a limit, garbage does no harm. */
const NEAR_PART = 0.7;
/** Above it, each growth by this fraction forces a collection: a few times before the limit, and never while idle. */
const STEP_PART = 1 / 24;
/** Headroom for the garbage of log replay at the next start: 90 MiB on Deno with 512 MiB, of which 50 are free anyway. */
const START_PART = 1 / 8;

/** Current memory use in bytes, including garbage. */
export interface UsedMemory {
  readonly residentBytes: number;
  readonly heapBytes: number;
}

/** What the poller needs of the runtime. */
export interface MemoryProbe {
  used(): UsedMemory;
  /** Returns when all garbage is collected. */
  collect(): void;
}

const bun = (globalThis as { Bun?: { gc(isSynchronous: boolean): void } }).Bun;

/** Collects all garbage now. */
export function collectGarbage(): void {
  if (bun !== undefined) return bun.gc(true);
  (gc ??= obtainGc())();
}

let gc: (() => void) | undefined;

/** V8 offers `gc` only to contexts created under a flag. The flag is cleared again before any code of the host program can run. */
function obtainGc(): () => void {
  const exposed = runInNewContext("globalThis.gc") as typeof gc;
  if (exposed !== undefined) return exposed;
  setFlagsFromString("--expose-gc");
  try {
    return runInNewContext("gc") as () => void;
  } finally {
    setFlagsFromString("--no-expose-gc");
  }
}

/** Avoids `getHeapStatistics`, for which Bun walks the whole heap. */
function usedMemory(): UsedMemory {
  const { rss, heapUsed, external } = process.memoryUsage();
  // Bun counts buffers as part of its heap.
  return { residentBytes: rss, heapBytes: bun === undefined ? heapUsed : Math.max(0, heapUsed - external) };
}

/** Reports the memory in use: with garbage while there is plenty, and without it near the limit. */
export class MemoryPoller {
  readonly #memory: Memory;
  readonly #report: (live: LiveMemory) => void;
  readonly #probe: MemoryProbe;
  readonly #timer: NodeJS.Timeout;
  /** The lowest fraction in use since the last forced collection. */
  #lowestPart = 0;

  constructor(memory: Memory, report: (live: LiveMemory) => void, probe: MemoryProbe = { used: usedMemory, collect: collectGarbage }) {
    this.#memory = memory;
    this.#report = report;
    this.#probe = probe;
    this.#timer = setInterval(() => this.#poll(), POLL_MS).unref();
  }

  #poll(): void {
    const used = this.#probe.used();
    const part = this.#partOf(used);
    this.#lowestPart = Math.min(this.#lowestPart, part);
    if (part < NEAR_PART) this.#report(this.#liveOf(used));
    else if (part >= this.#lowestPart + STEP_PART) this.collect();
  }

  /** Collects all garbage, and reports what is left. */
  collect(): void {
    this.#probe.collect();
    const used = this.#probe.used();
    this.#lowestPart = this.#partOf(used);
    this.#report(this.#liveOf(used));
  }

  /** The used fraction of the nearer limit. */
  #partOf({ residentBytes, heapBytes }: UsedMemory): number {
    return Math.max(residentBytes / this.#memory.totalBytes, heapBytes / this.#memory.heapBytes);
  }

  /** These runtimes under-report their memory, so the whole resident set counts as live. */
  #liveOf({ residentBytes, heapBytes }: UsedMemory): LiveMemory {
    const outside = Math.max(0, residentBytes - heapBytes - OWN_OUTSIDE_BYTES);
    return { heapBytes, externalBytes: outside + this.#memory.totalBytes * START_PART };
  }

  close(): void {
    clearInterval(this.#timer);
  }
}
