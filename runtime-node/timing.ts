/** What the core needs from its host, on Node: clocks, timers, random numbers, and yielding to the event loop. */
import { randomFillSync, webcrypto } from "node:crypto";
import { performance } from "node:perf_hooks";
import * as timers from "node:timers";
import type { Clock } from "../core/replica/clock-port.ts";
import { Scheduler } from "../core/flow/scheduler.ts";

export const clock: Clock = {
  wallMs: () => Date.now(),
  monotonicMs: () => globalThis.performance.now(),
};

/** Creates the scheduler of a member. It avoids the global timers, which the tests of a host program may have faked. */
export function nodeScheduler(): Scheduler {
  return new Scheduler({
    monotonicMs: () => performance.now(),
    defer: timers.setImmediate,
    after: (ms, call) => timers.setTimeout(call, ms),
  });
}

/** Calls a function repeatedly, without keeping the process alive. @returns a function that stops it */
export function every(intervalMs: number, call: () => void): () => void {
  const timer = setInterval(call, intervalMs).unref();
  return () => clearInterval(timer);
}

/** Calls a function once after a delay, without keeping the process alive. @returns a function that cancels it */
export function after(ms: number, call: () => void): () => void {
  const timer = setTimeout(call, ms).unref();
  return () => clearTimeout(timer);
}

/** A system call takes microseconds even for a few bytes, and every lock needs some. */
const randomPool = new Uint8Array(1024);
let randomLeft = 0;

/** Cryptographically secure random bytes. They are erased from the pool once returned. */
export function randomBytes(count: number): Uint8Array {
  if (count > randomPool.length) return randomFillSync(new Uint8Array(count));
  if (count > randomLeft) randomLeft = randomFillSync(randomPool).length;
  const bytes = randomPool.slice(randomLeft - count, randomLeft);
  randomPool.fill(0, (randomLeft -= count), randomLeft + count);
  return bytes;
}

/** A seed for random numbers that need not be secret, such as election timeouts. */
export function randomSeed(): number {
  return webcrypto.getRandomValues(new Uint32Array(1))[0]!;
}

/**
 * Resolves after a delay, and keeps the process alive until then: a member that waits for others to start may have nothing else that does.
 */
export function sleepMs(ms: number): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, ms));
}

/** Long enough for the queued writes. */
const LOADING_YIELD_MS = 5;

/** Yields between the steps of loading a library. */
export const yieldAfterLoading = (): Promise<void> => sleepMs(LOADING_YIELD_MS);
