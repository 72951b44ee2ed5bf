import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { TICKER_MS, onTick } from "./ticker.ts";

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

test("periodic tasks share ticks, each at its interval, until stopped", () => {
  const done: string[] = [];
  const ends = [
    onTick(TICKER_MS, () => done.push("often")),
    onTick(2 * TICKER_MS, () => done.push("half")),
    onTick(1, () => done.push("always")),
  ];
  expect(vi.getTimerCount()).toBe(1);
  vi.advanceTimersByTime(2 * TICKER_MS);
  expect(done.toSorted()).toEqual(["always", "always", "half", "often", "often"]);
  ends[0]!();
  ends[2]!();
  vi.advanceTimersByTime(2 * TICKER_MS);
  expect(done.slice(5)).toEqual(["half"]);
  ends[1]!();
  expect(vi.getTimerCount()).toBe(0);
});
