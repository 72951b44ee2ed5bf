import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { LargeRequests, BLOCKING_MS_MAX, PERMIT_MS_MAX, LARGE_REQUEST_BYTES_MAX } from "./large-requests.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Two of its requests reach the limit. */
function halves() {
  const requests = new LargeRequests();
  const ends = new Map<string, () => void>();
  const enter = (how: "run" | "resume", names: string, remoteAddress = "one"): void => {
    for (const name of names) requests[how]({ remoteAddress }, LARGE_REQUEST_BYTES_MAX / 2, (end) => ends.set(name, end));
  };
  const end = (names: string): void => names.split("").forEach((name) => ends.get(name)!());
  return { enter, end, begun: () => [...ends.keys()].join("") };
}

test("a request begins when earlier ones have ended, and the event loop has iterated", () => {
  const { enter, end, begun } = halves();
  enter("run", "abcde");
  end("aa");
  expect(begun()).toBe("ab");
  vi.advanceTimersByTime(0);
  expect(begun()).toBe("abc");
  end("bc");
  vi.advanceTimersByTime(0);
  expect(begun()).toBe("abcde");
});

test.each(["run", "resume"] as const)("%s() lets the request of another address overtake a long queue", (how) => {
  const { enter, end, begun } = halves();
  enter(how, "abcdef");
  enter(how, "x", "other");
  end("ab");
  vi.advanceTimersByTime(0);
  expect(begun()).toBe("abcx");
});

test("a request whose body was read has priority", () => {
  const { enter, end, begun } = halves();
  enter("run", "abcd");
  enter("resume", "xy");
  end("ab");
  vi.advanceTimersByTime(0);
  expect(begun()).toBe("abxy");
});

test("a slow request loses its permits, and does not release them twice", () => {
  const { enter, end, begun } = halves();
  enter("run", "abcde");
  vi.advanceTimersByTime(PERMIT_MS_MAX - 1);
  expect(begun()).toBe("ab");
  vi.advanceTimersByTime(3);
  end("ab");
  vi.advanceTimersByTime(3);
  expect(begun()).toBe("abcd");
});

test.each([true, false])(
  "a short request that blocks for long is charged the whole limit until it is done (it ends at once: %s)",
  (endsAtOnce) => {
    const requests = new LargeRequests();
    const now = vi.spyOn(performance, "now").mockReturnValue(0);
    const ends: (() => void)[] = [];
    for (let at = 1; at <= 3; at++) {
      requests.run({}, 10_000, (end) => {
        now.mockReturnValue(at * BLOCKING_MS_MAX);
        ends.push(end);
        if (endsAtOnce) end();
      });
    }
    expect(ends).toHaveLength(1);
    ends[0]!();
    vi.runOnlyPendingTimers();
    expect(ends).toHaveLength(2);
    for (const at of [1, 2]) {
      ends[at]!();
      vi.runOnlyPendingTimers();
    }
    for (let at = 0; at < 3; at++) requests.run({}, LARGE_REQUEST_BYTES_MAX / 3, (end) => ends.push(end));
    expect(ends).toHaveLength(6);
    now.mockRestore();
  },
);
