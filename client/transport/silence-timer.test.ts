import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { platform } from "../host.ts";
import { SilenceTimer, type Wait } from "./silence-timer.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "Date"], now: 0 }));
afterEach(() => void vi.useRealTimers());

function startTimer() {
  const connection = new AbortController();
  const timeouts: (Wait & { readonly atMs: number })[] = [];
  const host = { monotonicMs: () => Date.now(), sleep: vi.fn(platform.sleep) };
  const timer = new SilenceTimer(host, connection.signal, (wait) => timeouts.push({ ...wait, atMs: Date.now() }));
  /** Waits for data that arrives after `ms`. */
  const receive = async (ms: number, timeoutMs: number): Promise<void> => {
    await Promise.all([timer.limit(platform.sleep(ms), timeoutMs), vi.advanceTimersByTimeAsync(ms)]);
  };
  return { connection, timeouts, receive, sleep: host.sleep };
}

test("a wait times out once, counted from its own beginning, and frequent data needs few timers", async () => {
  const { timeouts, receive, sleep } = startTimer();
  for (let count = 0; count < 100; count++) await receive(70, 6_000);
  expect(sleep).toHaveBeenCalledTimes(2);
  await receive(20_000, 6_000);
  expect(timeouts).toEqual([{ beganMs: 7_000, timeoutMs: 6_000, atMs: 13_000 }]);
});

test("a shorter timeout applies at once", async () => {
  const { timeouts, receive } = startTimer();
  await receive(100, 10_000);
  await receive(20_000, 6_000);
  expect(timeouts).toEqual([{ beganMs: 100, timeoutMs: 6_000, atMs: 6_100 }]);
});

test("the time in which the reader is busy is no silence, and the next wait is limited again", async () => {
  const { timeouts, receive } = startTimer();
  await receive(100, 6_000);
  await vi.advanceTimersByTimeAsync(59_900);
  await receive(20_000, 6_000);
  expect(timeouts).toEqual([{ beganMs: 60_000, timeoutMs: 6_000, atMs: 66_000 }]);
});

test("a wait that a frozen process has overslept times out when it continues", async () => {
  const { timeouts, receive } = startTimer();
  await receive(5_000, 6_000);
  const receiving = receive(1_500, 6_000);
  vi.setSystemTime(65_000);
  await receiving;
  expect(timeouts).toMatchObject([{ beganMs: 5_000, timeoutMs: 6_000 }]);
});

test("no timer outlives the connection", async () => {
  const { connection, receive } = startTimer();
  await receive(100, 10_000);
  await receive(100, 6_000);
  connection.abort();
  expect(vi.getTimerCount()).toBe(0);
});
