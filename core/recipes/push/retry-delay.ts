/** The time until a message is pushed again. */
import type { TargetSettings } from "./target-settings.ts";

/** A longer `Retry-After` is more likely a mistake than a plan. */
export const RETRY_AFTER_MS_MAX = 86_400_000;

/**
 * Doubles with each delivery, with up to half of it added at random, so that messages which failed together are not retried together. It
 * stays within the bounds of the target, unless the receiver asks for more.
 * @param attempt.random from 0 to 1
 */
export function retryDelayMs(
  { minMs, maxMs }: TargetSettings["backoff"],
  { deliveries, random, retryAfterMs = 0 }: { deliveries: number; random: number; retryAfterMs?: number | undefined },
): number {
  const longest = Math.min(maxMs, 1.5 * minMs * 2 ** (deliveries - 1));
  const shortest = Math.max(minMs, longest / 1.5);
  return Math.ceil(Math.max(shortest + random * (longest - shortest), Math.min(retryAfterMs, RETRY_AFTER_MS_MAX)));
}
