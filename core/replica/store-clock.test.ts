import { describe, expect, test } from "vitest";
import { StoreClock } from "./store-clock.ts";

const DAY = 86_400_000;
const NOON = 1_000 * DAY;

/** A clock that was set to noon, on a machine whose clocks the test moves. */
function started({ wall = NOON, commandMs = NOON, dueMs = NOON } = {}) {
  const at = { wall, monotonic: 50 };
  const clock = new StoreClock({ wallMs: () => at.wall, monotonicMs: () => at.monotonic });
  clock.set({ commandMs, dueMs });
  /** Lets time pass, as a leader sees it: ten times a second. */
  const pass = (ms: number): void => {
    for (let left = ms; left > 0; left -= 100) {
      at.wall += Math.min(100, left);
      at.monotonic += Math.min(100, left);
      clock.followWall();
    }
  };
  return { at, clock, pass, both: () => Object.values(clock.read()) };
}

describe("StoreClock", () => {
  test("both readings follow the clocks while these agree", () => {
    const { pass, both } = started();
    pass(500);
    expect(both()).toEqual([NOON + 500, NOON + 500]);
  });

  test("atLeast() does not count the time since the last reading twice", () => {
    const { at, clock, both } = started();
    at.wall += 5_000;
    at.monotonic += 5_000;
    clock.atLeast({ commandMs: NOON + 4_900, dueMs: 0 }); // a follower has applied a recent command
    expect(both()).toEqual([NOON + 5_000, NOON + 5_000]);
  });

  test("if the wall clock is set back, both readings advance, slowed by a tenth", () => {
    const { at, pass, both } = started();
    at.wall -= DAY;
    pass(10_000);
    expect(both()).toEqual([NOON + 9_000, NOON + 9_000]);
  });

  test("a due time that is ahead of the wall clock is slowed until they agree", () => {
    const { at, pass, both } = started();
    at.wall -= 1_000;
    pass(20_000);
    expect(both()).toEqual([at.wall, at.wall]);
    expect(at.wall).toBe(NOON + 19_000);
  });

  test("if the wall clock is set forward, only the due time follows, and it does not jump back with it", () => {
    const { at, pass, both } = started();
    at.wall += DAY;
    pass(1_000);
    expect(both()).toEqual([NOON + 1_000, NOON + DAY + 1_000]);
    at.wall -= DAY;
    pass(10_000);
    expect(both()).toEqual([NOON + 11_000, NOON + DAY + 10_000]);
  });

  test("a clock that was set back and then right again does not move the due time ahead of it", () => {
    const { at, pass, both } = started();
    at.wall -= DAY;
    pass(1_000);
    at.wall += DAY;
    pass(1_000);
    expect(both()[1]).toBe(NOON + 2_000);
  });

  test("a wall clock that was wrong from the beginning does not matter", () => {
    const { pass, both } = started({ wall: NOON + DAY });
    pass(10_000);
    expect(both()).toEqual([NOON + 10_000, NOON + 10_000]);
  });

  test("a slow drift of the wall clock is followed, too", () => {
    const { at, pass, both } = started();
    for (let second = 0; second < 100; second++) {
      pass(1_000);
      at.wall += 2;
    }
    expect(at.wall - both()[1]!).toBeLessThanOrEqual(50);
  });

  test("catches up, and never goes back", () => {
    const { at, clock, pass, both } = started({ dueMs: NOON + DAY });
    clock.catchUp();
    expect(both()).toEqual([NOON + DAY, NOON + DAY]);
    clock.atLeast({ commandMs: NOON + 2 * DAY, dueMs: NOON });
    let before = both();
    expect(before).toEqual([NOON + 2 * DAY, NOON + 2 * DAY]);
    for (const jump of [-DAY, DAY, 3 * DAY, -7 * DAY, 100]) {
      at.wall += jump;
      pass(300);
      const after = both();
      expect(after[0]).toBeGreaterThanOrEqual(before[0]!);
      expect(after[1]).toBeGreaterThanOrEqual(before[1]!);
      before = after;
    }
  });
});
