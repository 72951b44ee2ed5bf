/**
 * Finds out how much memory is in use on Deno and Bun, which report no collections of garbage. Neither collects in time for the limit of a
 * container either. So the process is looked at regularly, and near its limit a collection is forced, which stops it for a moment.
 */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { type LiveMemory, type Memory, OWN_OUTSIDE_BYTES } from "./memory.ts";

/** A look takes a tenth of a millisecond. */
const LOOK_MS = 100;
/** Below this part of a limit, garbage does no harm. */
const NEAR_PART = 0.7;
/** Above it, garbage is collected whenever this further part is taken: a few times before the limit is reached, and never while idle. */
const STEP_PART = 1 / 24;
/** Kept free for the next start, which applies the log so fast that its garbage piles up: 90 MiB on Deno with 512 MiB, of which 50 are free anyway. */
const START_PART = 1 / 8;

/** What a process has now, with its garbage, in bytes. */
export interface UsedMemory {
  /** As the system counts it. */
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

/** Not by `getHeapStatistics`, for which Bun goes through all objects. */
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
  /** The smallest part of the memory that was taken since the last forced collection. */
  #lowestPart = 0;

  constructor(memory: Memory, report: (live: LiveMemory) => void, probe: MemoryProbe = { used: usedMemory, collect: collectGarbage }) {
    this.#memory = memory;
    this.#report = report;
    this.#probe = probe;
    this.#timer = setInterval(() => this.#look(), LOOK_MS).unref();
  }

  #look(): void {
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

  /** How much is taken of the limit that is nearer. */
  #partOf({ residentBytes, heapBytes }: UsedMemory): number {
    return Math.max(residentBytes / this.#memory.totalBytes, heapBytes / this.#memory.heapBytes);
  }

  /** These runtimes take much that they do not report, so all that the system counts is taken as used. */
  #liveOf({ residentBytes, heapBytes }: UsedMemory): LiveMemory {
    const outside = Math.max(0, residentBytes - heapBytes - OWN_OUTSIDE_BYTES);
    return { heapBytes, externalBytes: outside + this.#memory.totalBytes * START_PART };
  }

  close(): void {
    clearInterval(this.#timer);
  }
}
