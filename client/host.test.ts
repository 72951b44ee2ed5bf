import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { platform } from "./host.ts";
import { newRequestId } from "./wire/request-id.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["Date"] }));
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test("request IDs are distinct, and many share one fetch of random bytes", () => {
  const fetches = vi.spyOn(crypto, "getRandomValues");
  const ids = new Set(Array.from({ length: 1_000 }, () => newRequestId(platform)));
  expect(ids.size).toBe(1_000);
  for (const id of ids) expect(id).toMatch(/^quorate-request-[\da-f]{24}$/);
  expect(fetches.mock.calls.length).toBeLessThan(20);
});

test.each([1_000, -1_000])("random bytes from before a memory snapshot are not used once the clock has moved by %i ms", (ms) => {
  vi.setSystemTime(Date.now() + 60_000);
  platform.randomBytes(12);
  vi.setSystemTime(Date.now() + ms);
  const fetches = vi.spyOn(crypto, "getRandomValues");
  const bytes = platform.randomBytes(12);
  expect(fetches).toHaveBeenCalledOnce();
  expect(bytes).toEqual((fetches.mock.results[0]!.value as Uint8Array).slice(0, 12));
});

test("a sleep that is longer than any timer ends on time, and can be aborted until then", async () => {
  vi.useRealTimers();
  vi.useFakeTimers();
  const monthMs = 30 * 86_400_000;
  const stop = new AbortController();
  const ends: unknown[] = [];
  void platform.sleep(monthMs).then(() => ends.push("on time"));
  platform.sleep(Infinity, stop.signal).catch((reason: unknown) => ends.push(reason));
  await vi.advanceTimersByTimeAsync(monthMs - 1);
  expect(ends).toEqual([]);
  stop.abort("aborted");
  await vi.advanceTimersByTimeAsync(1);
  expect(ends).toEqual(["aborted", "on time"]);
  expect(vi.getTimerCount()).toBe(0);
});
