import { expect, test } from "vitest";
import { checkRate, take } from "./gcra.ts";

const DAY_MS = 86_400_000;

test("is exact if the period is not divisible by the limit", () => {
  const rate = { limit: 7, perMs: 1_000, burst: 3 };
  let last: Parameters<typeof take>[1];
  let now = 1_000_000;
  let count = 0;
  for (; now < 1_000_000 + 70_000; now++) {
    const { ok, next } = take(rate, last, now, 1);
    if (!ok) continue;
    last = next!;
    count++;
  }
  expect(count).toBe(3 + 7 * 70 - 1); // the last one is due at the end of the period
});

test("returns to the millisecond when to try again", () => {
  const rate = { limit: 7, perMs: 1_000, burst: 3 };
  const { next } = take(rate, undefined, 5_000, 3);
  for (const n of [1, 2, 3]) {
    const { ok, retryAfterMs } = take(rate, next!, 5_001, n);
    expect([ok, retryAfterMs]).toEqual([false, Math.ceil((n * 1_000) / 7) - 1]);
    expect(take(rate, next!, 5_000 + retryAfterMs, n).ok).toBe(false);
    expect(take(rate, next!, 5_001 + retryAfterMs, n).ok).toBe(true);
  }
});

test("limits the effect of a clock that is ahead", () => {
  const rate = { limit: 10, perMs: 1_000, burst: 4 };
  const { next } = take(rate, undefined, 3_600_000, 4);
  expect(take(rate, next!, 0, 1)).toMatchObject({ ok: false, retryAfterMs: 100 });
});

test.each([
  [2_000_000, 30 * DAY_MS],
  [100_000_000, DAY_MS],
  [999_999_937, 30 * DAY_MS - 1],
])("a limit of %i in %i ms grants its last token, and no more", (limit, perMs) => {
  const rate = checkRate({ limit, perMs, burst: limit }, perMs);
  const most = take(rate, undefined, 1e12, limit - 1);
  const last = take(rate, most.next!, 1e12, 1);
  expect([most.remaining, last.ok, last.resetMs]).toEqual([1, true, perMs]);
  expect(take(rate, last.next!, 1e12, 1)).toMatchObject({ ok: false, retryAfterMs: Math.ceil(perMs / limit) });
});

test.each([
  [{ limit: 0, perMs: 1, burst: 1 }, "limit"],
  [{ limit: 1, perMs: 0, burst: 1 }, "per"],
  [{ limit: 1, perMs: 30 * DAY_MS, burst: 1e9 }, "burst"],
])("the rule %j is refused", (rate, field) => {
  expect(() => checkRate(rate, rate.perMs)).toThrow(expect.objectContaining({ details: { field } }));
});
