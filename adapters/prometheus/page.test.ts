import { Registry } from "prom-client";
import { expect, test } from "vitest";
import { Page } from "./page.ts";

test("the page matches prom-client's output, and rendering yields to the event loop", async () => {
  const registry = new Registry();
  const page = new Page(registry);
  let [nowMs, othersRanAtMs] = [0, Infinity];
  for (let n = 0; n < 10; n++) page.gauge(`slow_${n}`, "Takes a millisecond.", () => (nowMs++, n));
  setImmediate(() => (othersRanAtMs = nowMs));
  const text = await page.render(() => nowMs);
  expect(othersRanAtMs).toBe(2);
  expect(text).toBe(await registry.metrics());
});
