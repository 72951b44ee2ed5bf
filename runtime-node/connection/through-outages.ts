/** Lets a command that runs until it is stopped continue after an outage. */
import { keepTrying } from "../../core/recipes/background-work.ts";
import type { Cluster } from "./cluster.ts";

interface OutageOptions {
  readonly signal?: AbortSignal;
  /** Asked after each failure. If true, the error is thrown. */
  readonly givesUp?: () => boolean;
}

/**
 * Repeats a call until the store serves it. A store that has never responded fails the call, because its address may be wrong.
 * @throws the error of the call; the signal's reason
 */
export async function throughOutages<T>(cluster: Cluster, { signal, givesUp }: OutageOptions, call: () => Promise<T>): Promise<T> {
  const failed = new AbortController();
  const over = signal === undefined ? failed.signal : AbortSignal.any([signal, failed.signal]);
  const outcome = await keepTrying(cluster.client().host, { signal: over, isAwaited: () => true }, async () => {
    try {
      return { value: await call() };
    } catch (error) {
      if (!cluster.hasResponded || givesUp?.() === true) failed.abort(error);
      throw error;
    }
  });
  if (outcome === undefined) throw over.reason as Error;
  return outcome.value;
}
