import { describe, expect, test } from "vitest";
import { StoreClock } from "./store-clock.ts";

const DAY = 86_400_000;
const NOON = 1_000 * DAY;

/** A clock that was set to noon, on a machine whose clocks the test moves. */
function started({ wall = NOON } = {}) {
  const at = { wall, monotonic: 50 };
  const clock = new StoreClock({ wallMs: () => at.wall, monotonicMs: () => at.monotonic });
  clock.set(NOON);
  /** Lets time pass, as a leader sees it: ten times a second. */
  const pass = (ms: number): void => {
    for (let left = ms; left > 0; left -= 100) {
      at.wall += Math.min(100, left);
      at.monotonic += Math.min(100, left);
      clock.followWall();
    }
  };
  return { at, clock, pass };
}

describe("StoreClock", () => {
  test("it follows the clocks while these agree", () => {
    const { clock, pass } = started();
    pass(500);
    expect(clock.read()).toBe(NOON + 500);
  });

  test("the time since the last reading is not added to a time that was reached", () => {
    const { at, clock } = started();
    at.wall += 5_000;
    at.monotonic += 5_000;
    expect(clock.read(NOON + 4_900)).toBe(NOON + 5_000); // a follower has applied a recent command
  });

  test("if the wall clock is set back, it advances, slowed by a tenth", () => {
    const { at, clock, pass } = started();
    at.wall -= DAY;
    pass(10_000);
    expect(clock.read()).toBe(NOON + 9_000);
  });

  test("a time that is ahead of the wall clock is slowed until they agree", () => {
    const { at, clock, pass } = started();
    at.wall -= 1_000;
    pass(20_000);
    expect(clock.read()).toBe(at.wall);
    expect(at.wall).toBe(NOON + 19_000);
  });

  test("if the wall clock is set forward, it follows, and does not jump back with it", () => {
    const { at, clock, pass } = started();
    at.wall += DAY;
    pass(1_000);
    expect(clock.read()).toBe(NOON + DAY + 1_000);
    at.wall -= DAY;
    pass(10_000);
    expect(clock.read()).toBe(NOON + DAY + 10_000);
  });

  test("a clock that was set back and then right again does not move the time ahead of it", () => {
    const { at, clock, pass } = started();
    at.wall -= DAY;
    pass(1_000);
    at.wall += DAY;
    pass(1_000);
    expect(clock.read()).toBe(NOON + 2_000);
  });

  test("a wall clock that was wrong from the beginning does not matter", () => {
    const { clock, pass } = started({ wall: NOON + DAY });
    pass(10_000);
    expect(clock.read()).toBe(NOON + 10_000);
  });

  test("a slow drift of the wall clock is followed, too", () => {
    const { at, clock, pass } = started();
    for (let second = 0; second < 100; second++) {
      pass(1_000);
      at.wall += 2;
    }
    expect(at.wall - clock.read()).toBeLessThanOrEqual(50);
  });

  test("it moves to a time that was reached, and never goes back", () => {
    const { at, clock, pass } = started();
    let before = clock.read(NOON + 2 * DAY);
    expect(before).toBe(NOON + 2 * DAY);
    for (const jump of [-DAY, DAY, 3 * DAY, -7 * DAY, 100]) {
      at.wall += jump;
      pass(300);
      expect(clock.read()).toBeGreaterThan(before);
      before = clock.read();
    }
  });
});
