/** Clock, timers and random numbers, built on the APIs that Workers, browsers, Deno, Bun and Node share. */
import { whenAborted } from "../core/recipes/when-aborted.ts";

/** What a client needs from its host. Tests can provide their own. */
export interface Platform {
  /** Monotonic clock, in milliseconds. */
  monotonicMs(): number;
  /** Wall clock, in milliseconds since 1970. */
  wallMs(): number;
  /** Rejects with the signal's reason if the signal fires. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  randomBytes(count: number): Uint8Array;
}

/** The longest delay that timers support on every host. */
const TIMER_MS_MAX = 2 ** 31 - 1;

export const platform: Platform = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  sleep: (ms, signal) =>
    new Promise((resolve, reject) => {
      const end = (): void => {
        unlink();
        resolve();
      };
      const timer = setTimeout(end, Math.min(Math.ceil(ms), TIMER_MS_MAX));
      const unlink = whenAborted(signal, () => {
        clearTimeout(timer);
        reject(signal!.reason as Error);
      });
    }),
  randomBytes: (count) => crypto.getRandomValues(new Uint8Array(count)),
};
