import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { type LoadedSystem, RATE, RATE_AFTER_IDLE, compareColdAndWarm } from "./cold-and-warm.ts";
import type { Row } from "./row.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** It has its full rate after ten seconds of load, half of it after an idle minute, and a rate of 1 at any other time. */
function systemOf(workload: string, name: string, fullRate: number): LoadedSystem {
  let busySeconds = 0;
  let endedMs: number | undefined;
  return {
    workload,
    name,
    async load(seconds) {
      const idleMs = performance.now() - (endedMs ?? performance.now());
      if (idleMs > 1_000) busySeconds = 0;
      const coldRate = idleMs >= 60_000 ? fullRate / 2 : 1;
      const rate = busySeconds >= 10 ? fullRate : coldRate;
      await new Promise((resolve) => setTimeout(resolve, 1_000 * seconds));
      busySeconds += seconds;
      endedMs = performance.now();
      return { [RATE]: rate };
    },
  };
}

async function compare(systems: readonly LoadedSystem[]): Promise<Row[]> {
  const rows = compareColdAndWarm(systems, { rounds: 2, seconds: 3, progress: () => {} });
  await vi.runAllTimersAsync();
  return rows;
}

test("every round measures a system after an idle minute, and directly after a warm-up", async () => {
  expect(await compare([systemOf("get", "quorate", 800), systemOf("get", "etcd", 600), systemOf("put", "quorate", 200)])).toMatchObject([
    { workload: "get", measure: RATE, ours: 800, etcd: 600 },
    { workload: "get", measure: RATE_AFTER_IDLE, ours: 400, etcd: 300 },
    { workload: "put", measure: RATE, ours: 200, etcd: undefined },
    { workload: "put", measure: RATE_AFTER_IDLE, ours: 100, etcd: undefined },
  ]);
});

test("the rounds of the other systems count as idle time", async () => {
  const startMs = performance.now();
  await compare(Array.from({ length: 6 }, (_, n) => systemOf(`workload ${n}`, "quorate", 100)));
  expect(performance.now() - startMs).toBeLessThan(5 * 60_000);
});
