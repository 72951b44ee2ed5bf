import { expect, test } from "vitest";
import { FREE_BYTES, MemoryBudget, Reservation } from "./memory-budget.ts";
import { QueueMeter } from "./queue-meter.ts";

const MIB = 2 ** 20;

test("tryReserve() respects the limits of a budget and of its parent", () => {
  const parent = new MemoryBudget(10);
  const [a, b] = [new MemoryBudget(6, parent), new MemoryBudget(100, parent)];
  expect([a.tryReserve(7), a.tryReserve(6), b.tryReserve(5), b.tryReserve(4)]).toEqual([false, true, false, true]);
  a.release(6);
  expect([parent.used, a.refused, b.limit]).toEqual([4, 1, 10]);
});

test("the first bytes of a request are free", () => {
  const budget = new MemoryBudget(10);
  const body = new Reservation(budget);
  expect([[FREE_BYTES - 1, 5, 7, 6].map((bytes) => body.tryGrow(bytes)), budget.used]).toEqual([[true, true, false, true], 10]);
  body.release();
  body.release();
  expect(budget.used).toBe(0);
});

test("only the oldest response exceeds the limit, and the next one resumes when it is released", async () => {
  const meter = new QueueMeter(() => 0);
  const budget = new MemoryBudget(MIB, undefined, meter);
  const [oldest, next] = [budget.reserve(() => {}), budget.reserve(() => {})];
  expect(oldest.grow(2 * MIB)).toBeUndefined();
  const waiting = next.grow(2 * MIB);
  oldest.complete();
  expect(meter.queued).toBe(1);
  oldest.release();
  await waiting;
  expect([meter.queued, meter.waits, budget.used]).toEqual([0, 1, 2 * MIB]);
});

test("no more stalled responses are evicted than necessary", async () => {
  const budget = new MemoryBudget(2 * MIB);
  const evicted: number[] = [];
  for (const n of [0, 1, 2]) {
    const stalled = budget.reserve(() => (evicted.push(n), stalled.release()));
    await stalled.grow(MIB);
    stalled.complete();
    stalled.setStalled(true);
  }
  await budget.reserve(() => {}).grow(MIB);
  expect([evicted, budget.used]).toEqual([[0], 3 * MIB]);
});
