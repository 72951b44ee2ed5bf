import { describe, expect, test } from "vitest";
import { ClockSync } from "./clock-sync.ts";

const DAY = 86_400_000;
const NOON = 1_000 * DAY;

/** A new leader whose wall clock shows noon. */
function leader() {
  const state = { clockMs: 0, clockCorrections: [], isCaughtUp: false, elapsedMs: 0 };
  const time = new ClockSync({
    clock: { wallMs: () => NOON + state.elapsedMs, monotonicMs: () => state.elapsedMs },
    isClockRight: false,
    store: state,
    leaderTerm: () => 2,
    isCaughtUp: () => state.isCaughtUp,
    memberCount: () => 1,
    write: () => Promise.resolve(),
    callLeader: () => Promise.resolve(),
    onNotice: () => {},
  });
  return { state, time };
}

describe("ClockSync", () => {
  test("a new leader tells followers the time only after it has applied what is in the log", () => {
    const { state, time } = leader();
    expect(() => time.answer("2", true)).toThrow(expect.objectContaining({ reason: "notLeader" }) as Error);
    Object.assign(state, { clockMs: NOON + DAY, isCaughtUp: true });
    expect(time.answer("2", true)).toMatchObject({ dueMs: NOON + DAY + 1, timeMs: NOON });
  });

  test.each([
    ["follows two clocks that are behind", -DAY, 0, -DAY],
    ["ignores reports that were delayed, which would look like clocks that are behind", 0, 5_000, 0],
  ])("a leader %s", (_, wrongMs, delayMs, expectedErrorMs) => {
    const { state, time } = leader();
    state.isCaughtUp = true;
    const { term, at } = time.answer("2", true);
    state.elapsedMs += delayMs;
    for (const follower of ["2", "3"]) time.answer(follower, { wallMs: NOON + wrongMs, term, at });
    time.tick();
    expect(time.now()).toBe(NOON + delayMs + expectedErrorMs);
  });

  test.each([0, NOON - DAY, NOON + DAY])("the time is that of the wall clock if the last command is from %i", (clockMs) => {
    const { state, time } = leader();
    Object.assign(state, { clockMs, isCaughtUp: true });
    expect(time.now()).toBe(NOON);
  });
});
