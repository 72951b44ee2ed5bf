import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { LargeRequests, TURN_MS, TURN_MS_MAX, TURN_REQUEST_BYTES } from "./large-requests.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Two of its requests fill a turn. */
function halves() {
  const requests = new LargeRequests();
  const ends = new Map<string, () => void>();
  const enter = (how: "run" | "resume", names: string, remoteAddress = "one"): void => {
    for (const name of names) requests[how]({ remoteAddress }, TURN_REQUEST_BYTES / 2, (end) => ends.set(name, end));
  };
  const end = (names: string): void => names.split("").forEach((name) => ends.get(name)!());
  return { enter, end, begun: () => [...ends.keys()].join("") };
}

test("a request begins when earlier ones have ended, and the event loop has had a turn", () => {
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

test.each(["run", "resume"] as const)("%s() lets the request of another address pass a long line", (how) => {
  const { enter, end, begun } = halves();
  enter(how, "abcdef");
  enter(how, "x", "other");
  end("ab");
  vi.advanceTimersByTime(0);
  expect(begun()).toBe("abcx");
});

test("one that has been read goes before those that have not", () => {
  const { enter, end, begun } = halves();
  enter("run", "abcd");
  enter("resume", "xy");
  end("ab");
  vi.advanceTimersByTime(0);
  expect(begun()).toBe("abxy");
});

test("one that waits for something else loses its turn, and its end then frees nothing", () => {
  const { enter, end, begun } = halves();
  enter("run", "abcde");
  vi.advanceTimersByTime(TURN_MS_MAX - 1);
  expect(begun()).toBe("ab");
  vi.advanceTimersByTime(3);
  end("ab");
  vi.advanceTimersByTime(3);
  expect(begun()).toBe("abcd");
});

test.each([true, false])(
  "a short request that takes long to begin fills a turn, and frees it again (it ends at once: %s)",
  (endsAtOnce) => {
    const requests = new LargeRequests();
    const now = vi.spyOn(performance, "now").mockReturnValue(0);
    const ends: (() => void)[] = [];
    for (let at = 1; at <= 3; at++) {
      requests.run({}, 10_000, (end) => {
        now.mockReturnValue(at * TURN_MS);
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
    for (let at = 0; at < 3; at++) requests.run({}, TURN_REQUEST_BYTES / 3, (end) => ends.push(end));
    expect(ends).toHaveLength(6);
    now.mockRestore();
  },
);
