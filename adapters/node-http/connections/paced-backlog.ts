/** Rate-limits large responses and events while send buffers are congested. It never stops them, since other clients may be the cause. */
import { performance } from "node:perf_hooks";
import { setTimeout } from "node:timers"; // not the global one, which a host program's tests may fake
import type { Backlog } from "../../../core/local-store/chunk-throttle.ts";

/** The rate during congestion: 10 MB per second. */
export const BYTES_PER_MS = 10_000;
/** Maximum delay that earlier responses can cause. */
export const OWED_MS_MAX = 1_000;
/** Polling interval. A check for congestion may scan all connections. */
const POLL_MS = 5;

export class PacedBacklog implements Backlog {
  readonly #isCongested: () => boolean;
  readonly #nowMs: () => number;
  /** The time and result of the last check. */
  #polledMs = -Infinity;
  #wasCongested = false;
  /** When the bytes reported so far will have been sent, at the limited rate. */
  #dueMs = 0;
  #nextPoll: Promise<void> | undefined;

  constructor(isCongested: () => boolean, nowMs = (): number => performance.now()) {
    this.#isCongested = isCongested;
    this.#nowMs = nowMs;
  }

  wait(): Promise<void> | undefined {
    if (this.#dueMs === 0) return undefined; // the common case needs no clock read
    const nowMs = this.#nowMs();
    if (nowMs >= this.#dueMs || !this.#poll(nowMs)) return void (this.#dueMs = 0);
    return (this.#nextPoll ??= new Promise((resolve) => setTimeout(() => resolve((this.#nextPoll = undefined)), POLL_MS)));
  }

  encoded(bytes: number): void {
    const nowMs = this.#nowMs();
    if (this.#poll(nowMs)) this.#dueMs = Math.min(Math.max(this.#dueMs, nowMs) + bytes / BYTES_PER_MS, nowMs + OWED_MS_MAX);
  }

  #poll(nowMs: number): boolean {
    if (nowMs - this.#polledMs >= POLL_MS) [this.#polledMs, this.#wasCongested] = [nowMs, this.#isCongested()];
    return this.#wasCongested;
  }
}
