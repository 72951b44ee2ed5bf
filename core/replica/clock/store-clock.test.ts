import { describe, expect, test } from "vitest";
import { StoreClock } from "./store-clock.ts";

const DAY = 86_400_000;
const NOON = 1_000 * DAY;

/** A clock that was set to noon, and a reference that the test moves. */
function started() {
  const at = { reference: NOON, monotonic: 50 };
  const clock = new StoreClock({ monotonicMs: () => at.monotonic });
  clock.set({ timeMs: NOON, logMs: 0 });
  /** Lets time pass, as a leader sees it: ten times a second. @returns the steps of the time of day */
  const pass = (ms: number): number[] =>
    Array.from({ length: ms / 100 }, () => {
      at.reference += 100;
      at.monotonic += 100;
      clock.advance();
      return clock.follow(at.reference);
    }).filter((stepMs) => stepMs !== 0);
  return { at, clock, pass };
}

describe("StoreClock", () => {
  test("the time since the last reading is not added to a timestamp that was reached", () => {
    const { at, clock } = started();
    at.monotonic += 5_000;
    clock.advance(NOON + 4_900); // a follower has applied a recent command
    expect([clock.timeMs, clock.logMs]).toEqual([NOON + 5_000, NOON + 5_000]);
    clock.advance(NOON + DAY);
    expect([clock.timeMs, clock.logMs]).toEqual([NOON + DAY, NOON + DAY]);
  });

  test("the time of day follows a step back, and the timestamp is slowed by a tenth until they agree", () => {
    const { at, clock, pass } = started();
    at.reference -= 5_000;
    expect(pass(10_100)).toEqual([-5_000]);
    expect([clock.timeMs, clock.logMs]).toEqual([NOON + 5_100, NOON + 9_101]);
    pass(50_000);
    expect([clock.timeMs, clock.logMs]).toEqual([at.reference, at.reference]);
  });

  test("a lead of up to three seconds is lost within half a minute, without going back", () => {
    const { at, clock, pass } = started();
    at.reference -= 3_000;
    expect(pass(30_100)).toEqual([]);
    expect([clock.timeMs, clock.logMs]).toEqual([at.reference, at.reference]);
  });

  test("a slow drift of the reference is followed", () => {
    const { at, clock, pass } = started();
    for (let second = 0; second < 100; second++) {
      pass(1_000);
      at.reference += 2;
    }
    expect(at.reference - clock.timeMs).toBeLessThanOrEqual(50);
  });

  test("the timestamp advances whatever the reference does", () => {
    const { at, clock, pass } = started();
    for (const jump of [-DAY, DAY, 3 * DAY, -7 * DAY, 100]) {
      const before = clock.logMs;
      at.reference += jump;
      pass(300);
      expect([clock.timeMs, clock.logMs > before]).toEqual([at.reference, true]);
    }
  });
});
