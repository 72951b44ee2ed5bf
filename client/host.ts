/** Clock, timers and random numbers, built on the APIs that Workers, browsers, Deno, Bun and Node share. */
import type { Host } from "../core/recipes/client-port.ts";
import { whenAborted } from "../core/recipes/when-aborted.ts";

/** What a client needs from its host. Tests can provide their own. */
export interface Platform {
  /** Monotonic clock, in milliseconds. */
  monotonicMs(): number;
  /** Wall clock, in milliseconds since 1970. */
  wallMs(): number;
  /** Rejects with the signal's reason if the signal fires. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** @internal Like `sleep`, but lets the process exit. */
  sleepUnref?(ms: number): Promise<void>;
  randomBytes(count: number): Uint8Array;
  /** @internal Returns what replaces `fetch` for an instance of a service, if a test serves its address. */
  fetchFor?: ((url: string) => ((url: string, init: RequestInit) => Promise<Response>) | undefined) | undefined;
  /** Like `setImmediate`. With it, clients that have the same `fetch` batch their calls as those of a busy process do. */
  defer?: ((task: () => void) => void) | undefined;
}

/** The host of a client. `Host` itself cannot name the types of `fetch`. */
export interface ClientHost extends Host {
  /** @internal */
  fetchFor?: Platform["fetchFor"];
}

/** The longest delay that timers support on every host. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Enough for about 80 request IDs. */
const POOL_BYTES = 1_024;
/**
 * Processes that are restored from one memory snapshot have the same pool. They must not use it, or the store would take their writes for
 * repeats of each other. Taking and restoring a snapshot lasts longer than this.
 */
const POOL_MS = 10;
/** Longer values are keys, which should not stay in memory. */
const POOLED_BYTES_MAX = 16;

/** Filled on first use, because Workers forbid random values at module scope. */
let pool: Uint8Array | undefined;
let poolOffset = 0;
let poolFilledMs = 0;

/** Fetching random bytes costs about the same for a few as for a pool. Each byte is used once, so values stay unpredictable. */
function randomBytes(count: number): Uint8Array {
  if (count > POOLED_BYTES_MAX) return crypto.getRandomValues(new Uint8Array(count));
  // The monotonic clock may not advance between a snapshot and its restore.
  const now = Date.now();
  if (pool === undefined || poolOffset + count > POOL_BYTES || Math.abs(now - poolFilledMs) >= POOL_MS) {
    pool = crypto.getRandomValues(new Uint8Array(POOL_BYTES));
    poolOffset = 0;
    poolFilledMs = now;
  }
  return pool.slice(poolOffset, (poolOffset += count));
}

/** The `timer` of a host with the default platform. */
export function timer(ms: number, task: () => void): () => void {
  let current: ReturnType<typeof setTimeout>;
  const wait = (leftMs: number): void => {
    current = leftMs > TIMER_MS_MAX ? setTimeout(() => wait(leftMs - TIMER_MS_MAX), TIMER_MS_MAX) : setTimeout(task, leftMs);
  };
  wait(Math.ceil(ms));
  return () => clearTimeout(current);
}

export const platform: Platform = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  sleep: (ms, signal) =>
    new Promise((resolve, reject) => {
      const cancel = timer(ms, () => {
        unlink();
        resolve();
      });
      const unlink = whenAborted(signal, () => {
        cancel();
        reject(signal!.reason as Error);
      });
    }),
  sleepUnref: (ms) =>
    new Promise((resolve) => {
      const handle = setTimeout(resolve, ms) as number | { unref?(): unknown };
      if (typeof handle === "object") handle.unref?.();
      else (globalThis as { readonly Deno?: { unrefTimer?(id: number): void } }).Deno?.unrefTimer?.(handle);
    }),
  randomBytes,
};
