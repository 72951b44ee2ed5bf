/** Slows down large replies and events while the connections have a backlog. It never stops them, since others may be what fills the buffers. */
import { performance } from "node:perf_hooks";
import { setTimeout } from "node:timers"; // not the global one, which tests of programs stop
import type { Backlog } from "../../core/api/chunk-throttle.ts";

/** The pace during a backlog: 10 MB a second. */
export const BYTES_PER_MS = 10_000;
/** Nobody waits longer for what was made before. */
export const OWED_MS_MAX = 1_000;
/** Finding out whether there is a backlog can take a look at every connection. */
const LOOK_MS = 5;

export class PacedBacklog implements Backlog {
  readonly #isThere: () => boolean;
  readonly #nowMs: () => number;
  /** When that was last asked, and the answer. */
  #lookedMs = -Infinity;
  #wasThere = false;
  /** When what was made is due to be sent, at that pace. */
  #dueMs = 0;
  #nextLook: Promise<void> | undefined;

  /** @param isThere whether there is a backlog */
  constructor(isThere: () => boolean, nowMs = (): number => performance.now()) {
    this.#isThere = isThere;
    this.#nowMs = nowMs;
  }

  wait(): Promise<void> | undefined {
    if (this.#dueMs === 0) return undefined; // as for nearly all reads, which need no clock then
    const nowMs = this.#nowMs();
    if (nowMs >= this.#dueMs || !this.#look(nowMs)) return void (this.#dueMs = 0);
    return (this.#nextLook ??= new Promise((resolve) => setTimeout(() => resolve((this.#nextLook = undefined)), LOOK_MS)));
  }

  made(bytes: number): void {
    const nowMs = this.#nowMs();
    if (this.#look(nowMs)) this.#dueMs = Math.min(Math.max(this.#dueMs, nowMs) + bytes / BYTES_PER_MS, nowMs + OWED_MS_MAX);
  }

  #look(nowMs: number): boolean {
    if (nowMs - this.#lookedMs >= LOOK_MS) [this.#lookedMs, this.#wasThere] = [nowMs, this.#isThere()];
    return this.#wasThere;
  }
}
