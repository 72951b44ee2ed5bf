/** Long polling. A wait lasts until its caller's deadline: across requests, through outages, and with a new lease if it has lost its own. */
import { isReason } from "../../core/errors.ts";
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { type Duration, milliseconds } from "../../core/recipes/durations.ts";
import type { AcquireOptions } from "../../core/recipes/locks/acquisition.ts";
import { isTransient, requestsFor, withRetries } from "../../core/recipes/retry.ts";
import { firstResponse } from "../../core/recipes/unlimited-wait.ts";
import type { LeaseId } from "../../core/store/command.ts";
import { parseResponse } from "../wire/calls.ts";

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

/** A wait. Its times are on the host's monotonic clock. */
export interface Wait extends CallOptions {
  readonly untilMs: number;
  /** Returns the longest wait of the next request. */
  readonly longestMs?: () => number;
}

/** Sends a request for which the store may wait this long. */
type Request<T> = (waitMs: number, isLast: boolean, nowMs: number) => Promise<T>;

/** When a wait that begins now ends. @param wait default: never */
export function deadlineOf({ host }: RecipeContext, wait: Duration | undefined): number {
  return wait === undefined ? Infinity : host.monotonicMs() + milliseconds(wait, "wait");
}

/** One request of a wait. */
interface Poll extends Wait {
  /** Whether it begins a call of the program. Without a deadline, `firstResponse` then decides how long it is retried. */
  readonly isFirst?: boolean;
}

/** Gets the response to the next request of a wait, however long the store is unavailable before the deadline. */
export function pollOnce<T>(context: RecipeContext, { untilMs, signal, longestMs, isFirst }: Poll, request: Request<T>): Promise<T> {
  const { host } = context;
  const send = (mayWait: boolean): Promise<T> => {
    const nowMs = host.monotonicMs();
    const pollMs = mayWait ? Math.min(POLL_MS, longestMs?.() ?? POLL_MS) : 0;
    const leftMs = Math.max(0, untilMs - nowMs);
    return request(Math.ceil(Math.min(pollMs, leftMs)), leftMs <= pollMs, nowMs);
  };
  const shouldRetry = (error: unknown): boolean =>
    isTransient(error) && !requestsFor.get(error as object)?.endsWait && host.monotonicMs() < untilMs;
  if (isFirst && untilMs === Infinity) return firstResponse(context, send, { signal, shouldRetry });
  return withRetries(context, () => send(true), { signal, until: Infinity, shouldRetry });
}

/** Sends requests until one returns a result. @returns undefined on timeout */
export async function poll<T extends object | true>(
  context: RecipeContext,
  wait: Wait,
  request: Request<T | undefined>,
): Promise<T | undefined> {
  for (let isFirst = true; ; isFirst = false) {
    let wasLast = false;
    const result = await pollOnce(context, { ...wait, isFirst }, (waitMs, isLast, nowMs) => {
      wasLast = isLast;
      return request(waitMs, isLast, nowMs);
    });
    if (result || wasLast) return result;
  }
}

/**
 * Calls `join` again for the rest of the wait if an outage has cost it a lease that nobody else knows. A lease that was revoked while the
 * store was available still ends the wait.
 */
export async function rejoining<T>(
  context: RecipeContext,
  options: AcquireOptions,
  join: (untilMs: number, isFirst: boolean) => Promise<T>,
): Promise<T> {
  const { host } = context;
  const untilMs = deadlineOf(context, options.wait);
  const isOwnLease = options.session === undefined && options.id === undefined;
  for (let isFirst = true; ; isFirst = false) {
    const joinedMs = host.monotonicMs();
    try {
      return await join(untilMs, isFirst);
    } catch (error) {
      const wasInterrupted = (host.connection?.failedMs ?? -Infinity) > joinedMs;
      const isOver = options.signal?.aborted || host.monotonicMs() >= untilMs;
      if (!isReason(error, "sessionLost") || !isOwnLease || !wasInterrupted || isOver) throw error;
    }
  }
}
