/** What the core needs from its host, on Node: clocks, timers, random numbers, and yielding to the event loop. */
import { randomFillSync, webcrypto } from "node:crypto";
import * as timers from "node:timers";
import { type Line, Lines } from "../core/api/lines.ts";
import type { Clock } from "../core/replica/clock-port.ts";

export const clock: Clock = {
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
};

/** Those who wait for their next slice of work. */
const waiting = new Lines<() => void>();
/** Whether the next turn is planned. */
let hasTurns = false;
/** A write needs several rounds of the event loop. After a slice that took so long, as with the garbage collector, it gets the time for all. */
const LONG_SLICE_MS = 8;
const REST_MS = 4;

/**
 * Yields until the event loop has handled sockets and timers, and nobody else who works in slices has an earlier turn. There is one slice in
 * each round of the event loop, so that others wait for one slice at most, however many long tasks there are.
 * @param line lines are served in rotation
 */
export function pause(line: Line = ""): Promise<void> {
  return new Promise((resolve) => {
    waiting.join(line, resolve);
    if (!hasTurns) planTurn();
    hasTurns = true;
  });
}

function planTurn(): void {
  let beganMs = 0;
  setImmediate(() => {
    beganMs = performance.now();
    waiting.next()!();
  });
  // Runs in the same round, when the slice has ended.
  setImmediate(() => {
    if (waiting.size === 0) hasTurns = false;
    else if (performance.now() - beganMs < LONG_SLICE_MS) planTurn();
    else timers.setTimeout(planTurn, REST_MS); // not the global one, which tests of programs stop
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

/** Asking the system takes microseconds, however little is asked for, and each lock asks. */
const randomPool = new Uint8Array(1024);
let randomLeft = 0;

/** Random bytes that are fit for secrets. None is handed out twice, or stays in the pool. */
export function randomBytes(count: number): Uint8Array {
  if (count > randomPool.length) return randomFillSync(new Uint8Array(count));
  if (count > randomLeft) randomLeft = randomFillSync(randomPool).length;
  const bytes = randomPool.slice(randomLeft - count, randomLeft);
  randomPool.fill(0, (randomLeft -= count), randomLeft + count);
  return bytes;
}

/** A random uint64 in decimal digits. Never zero, which means "none". */
export function randomId(): string {
  const id = webcrypto.getRandomValues(new BigUint64Array(1))[0]!;
  return id === 0n ? randomId() : id.toString();
}

/** A seed for random numbers that need not be secret, such as election timeouts. */
export function randomSeed(): number {
  return webcrypto.getRandomValues(new Uint32Array(1))[0]!;
}

/**
 * Resolves after a delay, and keeps the process alive until then: a member that waits for others to start may have nothing else that does.
 */
export function pauseMs(ms: number): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, ms));
}

/** Enough for the writes that have waited. */
const LOADING_REST_MS = 5;

/** Lets others work between the steps in which a library is loaded and set up. */
export const restAfterLoading = (): Promise<void> => pauseMs(LOADING_REST_MS);
