/**
 * The rule for work that runs until it is stopped. An outage never ends it. Any other error is thrown if somebody awaits the work, and is
 * otherwise logged once while the work keeps trying.
 */
import { isReason } from "../errors.ts";
import type { Host } from "./client-port.ts";
import { isUnavailable, jittered } from "./retry.ts";

const OUTAGE_RETRY_MS = 1_000;
/** Delay after the store has refused a request, such as a watch without read permission. */
export const REFUSED_MS = 5_000;

/** Options of `keepTrying`. */
export interface BackgroundOptions {
  readonly signal: AbortSignal | undefined;
  /** Names the work in the log, such as `the watch of the pool "api"`. Without it, the caller reports the errors itself. */
  readonly what?: string | undefined;
  /** Whether somebody awaits the work at this moment. Default: no. */
  readonly isAwaited?: () => boolean;
}

/**
 * Runs work again after each failure, until it returns or the signal fires.
 * @param work calls `onSuccess` whenever the store has served it
 * @returns its result; undefined if it has failed after the signal
 */
export async function keepTrying<T>(
  host: Host,
  { signal, what, isAwaited }: BackgroundOptions,
  work: (onSuccess: () => void) => Promise<T>,
): Promise<T | undefined> {
  let isReported = false;
  const onSuccess = (): void => {
    if (isReported) host.log?.("info", `${what} works again`);
    isReported = false;
  };
  while (!signal?.aborted) {
    try {
      return await work(onSuccess);
    } catch (error) {
      if (signal?.aborted) break;
      // The transport logs an outage, once for all work.
      const isOutage = isUnavailable(error) || isReason(error, "sessionLost");
      if (!isOutage && isAwaited?.()) throw error;
      if (!isOutage && !isReported && what !== undefined) {
        isReported = true;
        host.log?.("warn", `${what} has failed, and is being retried: ${error instanceof Error ? error.message : String(error)}`);
      }
      await host.sleep(isOutage ? jittered(host, OUTAGE_RETRY_MS) : REFUSED_MS, signal).catch(() => {}); // the signal has fired
    }
  }
  return undefined;
}
