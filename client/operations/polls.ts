/** Long polling. A wait that exceeds the limit of one request continues with the next. */
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { type Duration, milliseconds } from "../../core/recipes/durations.ts";
import type { LeaseId } from "../../core/store/command.ts";
import { parseResponse } from "./operation.ts";

/** Longest wait of one request. The server's limit is 55 s. */
export const POLL_MS = 50_000;

/** The response to a long poll. */
export interface Waited {
  readonly lease: LeaseId;
  /** Time between the request and the last renewal of its lease. */
  readonly waitedMs: number;
}

/** Decodes the response to a long poll. */
export function waitedIn<T extends Waited>(body: string, headers: Pick<Headers, "get">): T {
  return { ...parseResponse<T>(body, "lease"), waitedMs: Number(headers.get("quorate-waited")) };
}

/**
 * Calls `request` with the time for which the store may wait, until it returns a result or the wait times out.
 * @param wait default: no timeout
 * @param request also gets the current time, on the host's monotonic clock
 * @param longestMs returns the longest wait of the next request
 * @returns undefined on timeout
 */
export async function poll<T extends object | true>(
  { host }: RecipeContext,
  wait: Duration | undefined,
  request: (waitMs: number, isLast: boolean, nowMs: number) => Promise<T | undefined>,
  longestMs = (): number => POLL_MS,
): Promise<T | undefined> {
  const until = wait === undefined ? Infinity : host.monotonicMs() + milliseconds(wait, "wait");
  for (;;) {
    const nowMs = host.monotonicMs();
    const pollMs = Math.min(POLL_MS, longestMs());
    const isLast = until - nowMs <= pollMs;
    const answer = await request(Math.ceil(Math.max(0, Math.min(pollMs, until - nowMs))), isLast, nowMs);
    if (answer || isLast) return answer;
  }
}
