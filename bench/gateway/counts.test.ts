import { expect, test } from "vitest";
import { type CallResult, countsOf } from "./counts.ts";

const result = (id: string, more: Partial<CallResult> = {}): CallResult => ({ id, path: "/", isWrite: false, isOk: true, ms: 20, ...more });

test("a timeout is failed and not slow, and the failing route is not counted", () => {
  const results = [
    result("prompt"),
    result("slow", { ms: 3_000 }),
    result("timeout", { isOk: false, ms: 5_000 }),
    result("write", { isOk: false, isWrite: true }),
    result("route", { isOk: false, path: "/report" }),
  ];
  const counts = countsOf({ results, attempts: [], instanceCount: 4, failingPath: "/report" });
  expect(counts).toMatchObject({ failed: 2, "failed writes": 1, slow: 1, "extra attempts": 0, "% at 1": 0 });
});

test("a write that arrives twice is repeated even if it succeeds, and the warm-up has no share", () => {
  const results = [result("read"), result("write", { isWrite: true }), result("lost", { isOk: false })];
  const reached = { read: [0, 14, 15], write: [59, 59], "warm-up": [30, 30] };
  const attempts = Object.entries(reached).flatMap(([id, instances]) => instances.map((instance) => ({ id, instance })));
  const counts = countsOf({ results, attempts, instanceCount: 60, failingPath: undefined });
  expect(counts).toMatchObject({ "repeated writes": 1, "extra attempts": 3, "% at 1": 40, "% at 2": 20, "% at 3": 0, "% at 4": 40 });
});
