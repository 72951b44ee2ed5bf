import { expect, test } from "vitest";
import { Xoshiro128 } from "../../raft/prng.ts";
import { type Starts, recentStarts, roomIn, withScheduledStarts, withStarts } from "./rate-window.ts";
import type { TargetRate } from "./target-settings.ts";

const BEGIN_MS = 1_900_000_000_000;

test.each([
  { limit: 1, perMs: 1 },
  { limit: 10, perMs: 8_000 },
  { limit: 7, perMs: 1_001 },
  { limit: 500, perMs: 60_000 },
])("at most $limit start in any $perMs ms, also if some are delayed on their way, and a backlog uses most of that", (rate) => {
  const prng = new Xoshiro128(rate.limit, "rate window");
  const times: number[] = [];
  let starts: Starts[] = [];
  const periods = 20;
  for (let nowMs = BEGIN_MS; nowMs < BEGIN_MS + periods * rate.perMs;) {
    const recent = recentStarts(rate, { starts }, nowMs);
    const { free, retryAtMs } = roomIn(rate, recent);
    if (free === 0) {
      nowMs = retryAtMs;
      continue;
    }
    const count = Math.min(free, 1 + (prng.u32() % 3));
    starts = withStarts(rate, recent, nowMs, count);
    times.push(...Array<number>(count).fill(nowMs));
    expect(starts.length).toBeLessThanOrEqual(72);
    nowMs += prng.u32() % Math.ceil(rate.perMs / rate.limit);
  }
  const delayMs = Math.min(Math.floor(rate.perMs / 10), 1_000);
  expect(times.filter((atMs, index) => (times[index + rate.limit] ?? Infinity) - (atMs + delayMs) < rate.perMs)).toEqual([]);
  expect(times.length).toBeGreaterThan(0.88 * periods * rate.limit);
});

test.each<[string, Record<string, unknown> | undefined, number]>([
  ["no state", undefined, 10],
  ["the bucket of a release up to 0.8", { tat: BEGIN_MS + 4_000, part: 0 }, 6],
  ["a bucket that is full again", { tat: BEGIN_MS - 1, part: 0 }, 10],
  ["entries that were written by hand", { starts: [null, [BEGIN_MS, "2"], [BEGIN_MS, -2], [BEGIN_MS, 1]] }, 9],
  ["the time of a wrong clock", { starts: [[2 * BEGIN_MS, 10]] }, 10],
])("counts what is free with %s", (_, stored, free) => {
  const rate = { limit: 10, perMs: 10_000 };
  expect(roomIn(rate, recentStarts(rate, stored, BEGIN_MS)).free).toBe(free);
});

/** When each run of a schedule starts, if starting one takes up to 50 ms. */
function scheduledStarts(rate: TargetRate, everyMs: number, runs: number): number[] {
  const prng = new Xoshiro128(rate.limit, "scheduled starts");
  const times: number[] = [];
  let starts: Starts[] = [];
  for (let nowMs = BEGIN_MS; times.length < runs; times.push(nowMs)) {
    nowMs = Math.max(nowMs, BEGIN_MS + times.length * everyMs);
    const { free, retryAtMs } = roomIn(rate, recentStarts(rate, { starts }, nowMs));
    nowMs = (free === 0 ? retryAtMs : nowMs) + (prng.u32() % 50);
    starts = withScheduledStarts(rate, recentStarts(rate, { starts }, nowMs), nowMs, 1);
    expect(starts.length).toBeLessThanOrEqual(72);
  }
  return times;
}

test.each([
  { limit: 1, perMs: 1_000 },
  { limit: 5, perMs: 5_000 },
  { limit: 1, perMs: 3_600_000 },
  { limit: 60, perMs: 60_000 },
  { limit: 100, perMs: 100_000 },
  { limit: 300, perMs: 300_000 },
])("a schedule at exactly $limit in $perMs ms keeps the rate, and loses no margin", (rate) => {
  const periods = 40;
  const times = scheduledStarts(rate, rate.perMs / rate.limit, periods * rate.limit);
  expect(times.filter((atMs, index) => (times[index + rate.limit] ?? Infinity) - atMs < rate.perMs)).toEqual([]);
  const lostMsMax = 50 + (rate.limit > 64 ? rate.perMs / 64 : 0);
  expect(times.at(-1)! - BEGIN_MS).toBeLessThan(periods * (rate.perMs + lostMsMax));
});

test("a schedule that is faster than the rate is held to it", () => {
  const times = scheduledStarts({ limit: 2, perMs: 10_000 }, 1_000, 100);
  expect(times.filter((atMs, index) => (times[index + 2] ?? Infinity) - atMs < 10_000)).toEqual([]);
});
