import { describe, expect, test } from "vitest";
import { holdTtlSeconds, milliseconds } from "./durations.ts";

describe("milliseconds()", () => {
  test.each([
    ["15s", 15_000],
    ["250ms", 250],
    ["999.98ms", 1_000],
    ["1.5s", 1_500],
    ["2m", 120_000],
    ["1h", 3_600_000],
    ["1d", 86_400_000],
    ["1m30s", 90_000],
    ["1D 12 h", 129_600_000],
    [".5s", 500],
    ["2000µs", 2],
    ["0", 0],
  ])("%j is %d", (duration, ms) => {
    expect(milliseconds(duration, "ttl")).toBe(ms);
  });

  test.each(["", "s", "-1s", "1 0s", "1m30", "1s x", "1x", -1, NaN, Infinity, "1e3", "999999999999999d"])(
    "%j is rejected, with the name of the field",
    (duration) => {
      expect(() => milliseconds(duration as never, "wait")).toThrow(/^wait must be a duration/);
    },
  );

  test.each([60, "60"])("%j is rejected, with the units to choose from", (duration) => {
    expect(() => milliseconds(duration as never, "per")).toThrow('per needs a unit: write "60s" for seconds, or "60ms" for milliseconds');
  });

  test("zero needs no unit", () => {
    expect(milliseconds(0, "wait")).toBe(0);
  });
});

describe("holdTtlSeconds()", () => {
  test("returns whole seconds, rounded up, 15 by default", () => {
    expect([holdTtlSeconds(), holdTtlSeconds("2s"), holdTtlSeconds("2001ms"), holdTtlSeconds("1h")]).toEqual([15, 2, 3, 3_600]);
  });

  test.each(["1s", "1h1", "3601s", "0"])("%j is rejected", (ttl) => {
    expect(() => holdTtlSeconds(ttl)).toThrow(/ttl must be/);
  });
});
