/**
 * The rate of a target: at most `limit` attempts start in any period of `perMs`. A token bucket, as in rate limits, would let twice as many
 * start in the first period, which breaks the quota that the rate is to protect.
 *
 * The state lists the recent starts, oldest first. To bound its size, those in one part of a period count from the latest of them:
 *
 *     {"starts":[[1893456000000,8],[1893456002500,2]]}
 */
import type { TargetRate } from "./target-settings.ts";

/** A time by the store's clock, and the number of attempts that count from then. */
export type Starts = readonly [atMs: number, count: number];

/** Number of parts of a period. An attempt counts for at most one part longer than necessary. */
const PARTS = 64;

const MARGIN_MS_MAX = 1_000;

/**
 * How long a start counts. The first requests of a burst may have to open connections, or wait for a cold start. Without a margin, the
 * next burst would then arrive less than a period after them.
 */
const countsForMs = (rate: TargetRate): number => rate.perMs + marginMs(rate);

const marginMs = ({ perMs }: TargetRate): number => Math.min(Math.floor(perMs / 10), MARGIN_MS_MAX);

/** The starts that still count. @param stored the state, which may be from a release up to 0.8 or written by hand */
export function recentStarts(rate: TargetRate, stored: Readonly<Record<string, unknown>> | undefined, nowMs: number): Starts[] {
  const listed = stored?.["starts"];
  if (!Array.isArray(listed)) return startsInBucket(rate, stored?.["tat"], nowMs);
  // A time far ahead comes from a wrong clock, and must not block the target until then.
  return listed.filter(isStarts).filter(([atMs]) => Math.abs(nowMs - atMs) < countsForMs(rate));
}

/** How many attempts may start now. If none, `retryAtMs` is when the oldest ones stop counting. */
export function roomIn(rate: TargetRate, recent: readonly Starts[]): { readonly free: number; readonly retryAtMs: number } {
  const used = recent.reduce((sum, [, count]) => sum + count, 0);
  return { free: Math.max(0, rate.limit - used), retryAtMs: Math.min(...recent.map(([atMs]) => atMs)) + countsForMs(rate) };
}

/** Returns the list with further starts. */
export function withStarts({ perMs }: TargetRate, recent: readonly Starts[], nowMs: number, count: number): Starts[] {
  const partOf = (atMs: number): number => Math.floor((atMs * PARTS) / perMs);
  const atMs = Math.ceil(nowMs);
  const last = recent.at(-1);
  if (last === undefined || partOf(last[0]) < partOf(atMs)) return [...recent, [atMs, count]];
  return [...recent.slice(0, -1), [Math.max(last[0], atMs), last[1] + count]];
}

/** Like `withStarts`, but without the margin, by which a schedule at exactly the rate would fall behind in each period. */
export function withScheduledStarts(rate: TargetRate, recent: readonly Starts[], nowMs: number, count: number): Starts[] {
  return withStarts(rate, recent, nowMs - marginMs(rate), count);
}

/** Releases up to 0.8 stored when their token bucket is full again (core/store/counters/gcra.ts). What is missing from it counts as started now. */
function startsInBucket({ limit, perMs }: TargetRate, fullAtMs: unknown, nowMs: number): Starts[] {
  if (typeof fullAtMs !== "number" || fullAtMs <= nowMs) return [];
  const used = Math.min(limit, Math.ceil(((fullAtMs - nowMs) * limit) / perMs));
  return [[Math.floor(nowMs), used]];
}

function isStarts(value: unknown): value is Starts {
  return Array.isArray(value) && value.length === 2 && value.every((one) => Number.isSafeInteger(one) && one > 0);
}
