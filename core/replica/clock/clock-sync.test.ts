import { describe, expect, test } from "vitest";
import { type ClockCorrections, parseCorrections, timeOfDay } from "../../store/clock-corrections.ts";
import { ClockSync } from "./clock-sync.ts";

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const NOON = 1_000 * DAY;

/** A new leader whose wall clock shows noon. */
function leader() {
  const state = { clockMs: 0, clockCorrections: [] as ClockCorrections, isCaughtUp: false, elapsedMs: 0, wrongMs: 0 };
  const time = new ClockSync({
    clock: { wallMs: () => NOON + state.elapsedMs + state.wrongMs, monotonicMs: () => state.elapsedMs },
    isClockRight: false,
    store: state,
    term: () => 2,
    leaderTerm: () => 2,
    isCaughtUp: () => state.isCaughtUp,
    memberCount: () => 1,
    write: async (value) => void (state.clockCorrections = parseCorrections(value)),
    callLeader: () => Promise.resolve(),
    onNotice: () => {},
  });
  /** Runs for three seconds with a wall clock that is wrong by this much. */
  const runWith = async (wrongMs: number): Promise<void> => {
    Object.assign(state, { wrongMs, isCaughtUp: true });
    time.tick();
    await Promise.resolve();
    state.elapsedMs += 3_000;
  };
  return { state, time, runWith };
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

  test("changes keep their dates if the machine boots with a slow clock after an outage", async () => {
    const { state, runWith } = leader();
    const changedAt = (state.clockMs = NOON - HOUR / 3);
    for (const wrongMs of [-HOUR, 0]) await runWith(wrongMs);
    expect(timeOfDay(state.clockCorrections, changedAt)).toBe(changedAt);
  });

  test.each([HOUR, DAY])("a change after a correction keeps its date if the clock is ahead again, by %i ms", async (againMs) => {
    const { state, time, runWith } = leader();
    for (const wrongMs of [HOUR, 0]) await runWith(wrongMs);
    const [timestamp, date] = [time.logMs(), time.now()];
    for (const wrongMs of [0, againMs, 0, againMs, 0]) await runWith(wrongMs);
    expect(timeOfDay(state.clockCorrections, timestamp)).toBe(date);
  });
});
