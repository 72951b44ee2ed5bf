import { expect, test } from "vitest";
import { BYTES_PER_MS, OWED_MS_MAX, PacedBacklog } from "./paced-backlog.ts";

/** @returns how many milliseconds, in steps of ten, the next response waits after one of this size */
function waitAfter(bytes: number, isThere: (nowMs: number) => boolean): number {
  let nowMs = 0;
  const backlog = new PacedBacklog(
    () => isThere(nowMs),
    () => nowMs,
  );
  expect(backlog.wait()).toBeUndefined();
  backlog.encoded(bytes);
  while (backlog.wait() !== undefined) nowMs += 10;
  return nowMs;
}

test.each<[string, bytes: number, (nowMs: number) => boolean, number]>([
  ["not at all without a backlog", 1_000_000, () => false, 0],
  ["by what was made before", 100 * BYTES_PER_MS, () => true, 100],
  ["no longer than the backlog lasts", 100 * BYTES_PER_MS, (nowMs) => nowMs < 30, 30],
  ["for a limited time, although the backlog stays", 1e9, () => true, OWED_MS_MAX],
])("a response waits %s", (_, bytes, isThere, ms) => {
  expect(waitAfter(bytes, isThere)).toBe(ms);
});

test("the wait ends by itself", async () => {
  const backlog = new PacedBacklog(
    () => true,
    () => 1,
  );
  backlog.encoded(1);
  await expect(backlog.wait()).resolves.toBeUndefined();
});
