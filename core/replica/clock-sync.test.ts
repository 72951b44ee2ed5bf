import { describe, expect, test } from "vitest";
import type { Command } from "../store/command.ts";
import { ClockSync } from "./clock-sync.ts";

const DAY = 86_400_000;
const NOON = 1_000 * DAY;

/** A new leader whose wall clock is a day ahead of the last command. */
function leader({ isClockRight = false } = {}) {
  const state = { clockMs: 0, isCaughtUp: false };
  const time = new ClockSync({
    clock: { wallMs: () => NOON + DAY, monotonicMs: () => 0 },
    isClockRight,
    store: {
      get clockMs() {
        return state.clockMs;
      },
      sessions: () => [],
    },
    leaderTerm: () => 2,
    isCaughtUp: () => state.isCaughtUp,
    propose: () => Promise.resolve(),
    callLeader: () => Promise.resolve(),
    background: () => {},
    onNotice: () => {},
  });
  const apply = (ms: number, client?: string): void => {
    state.clockMs = ms;
    const session = client === undefined ? {} : { session: { client, sequence: 1 } };
    time.applied({ kind: "compact", revision: 1, time: ms, ...session } as Command);
  };
  return { state, time, apply };
}

describe("ClockSync", () => {
  test("a new leader does not trust its wall clock before it has applied what is in the log", () => {
    const { state, time, apply } = leader();
    expect(time.isKnown).toBe(false);
    expect(() => time.answer()).toThrow(expect.objectContaining({ reason: "notLeader" }) as Error);
    apply(NOON - 5);
    expect(time.isKnown).toBe(true);
    expect(time.stamp({})).toBe(NOON - 5);
    apply(NOON, "someone");
    state.isCaughtUp = true;
    expect(time.answer()).toEqual({ commandMs: NOON, dueMs: NOON + DAY });
  });

  test("an empty store starts with the wall clock", () => {
    const { state, time } = leader();
    state.isCaughtUp = true;
    expect(time.isKnown).toBe(true);
    expect(time.stamp({})).toBe(NOON + DAY);
  });

  test("a session holds back the command time as soon as its command is proposed", () => {
    const { state, time, apply } = leader();
    apply(NOON);
    expect(time.stamp({ session: { client: "someone", sequence: 1 } })).toBe(NOON);
    state.isCaughtUp = true;
    expect(time.stamp({})).toBe(NOON);
  });

  test("where the platform keeps the clock right, the time follows it even while sessions are in use", () => {
    const { time, apply } = leader({ isClockRight: true });
    apply(NOON, "someone");
    expect(time.now()).toEqual({ commandMs: NOON + DAY, dueMs: NOON + DAY });
  });
});
