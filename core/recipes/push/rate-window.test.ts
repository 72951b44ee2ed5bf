import { expect, test } from "vitest";
import { Xoshiro128 } from "../../raft/prng.ts";
import { type Starts, recentStarts, roomIn, withStarts } from "./rate-window.ts";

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
