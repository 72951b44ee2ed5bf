import { expect, test } from "vitest";
import { PAUSE_TICK_MS, PauseMeter, measurePauses } from "./pause-meter.ts";

test("the longest pause is retained for a minute", () => {
  let now = 5_000;
  const meter = new PauseMeter(() => now);
  const run = (ms: number): void => {
    for (const end = now + ms; now < end;) {
      now += PAUSE_TICK_MS;
      meter.tick();
    }
  };
  run(1_000);
  expect(meter.longestMs).toBe(0);
  now += 300 + PAUSE_TICK_MS;
  meter.tick();
  now += 70 + PAUSE_TICK_MS;
  meter.tick();
  run(50_000);
  expect(meter.longestMs).toBe(300);
  run(15_000);
  expect(meter.longestMs).toBe(0);
});

test("a pause that began before a sample was due counts in full, and short ones do not add up", () => {
  let now = 0;
  const meter = new PauseMeter(() => now);
  now += 150;
  meter.tick(50, 140); // idle for 10 ms, then busy
  expect(meter.longestMs).toBe(140);
  now += 50;
  meter.tick(50, 50);
  expect(meter.longestMs).toBe(140);
});

test("a blocked event loop is noticed", async () => {
  const meter = new PauseMeter(() => performance.now());
  const end = measurePauses(meter);
  await new Promise((resolve) => setTimeout(resolve, 100));
  for (const begun = performance.now(); performance.now() - begun < 200;);
  await expect.poll(() => meter.longestMs).toBeGreaterThan(140);
  end();
});
