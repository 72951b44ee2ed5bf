import { expect, onTestFinished, test, vi } from "vitest";
import { STALL_MS, BackpressureQueue } from "./backpressure-queue.ts";

test("a request that enters an empty queue restarts the stall timeout", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const http2 = { unsent: 2, isOver: false, isCancelling: false };
  const onStalled = vi.fn<(requests: readonly object[]) => void>();
  const queue = new BackpressureQueue(http2, 1, onStalled);
  queue.enqueue({ isOver: false }, () => {});
  http2.unsent = 0;
  queue.startSome();
  vi.advanceTimersByTime(STALL_MS - 1);
  http2.unsent = 2;
  queue.enqueue({ isOver: false }, () => {});
  vi.advanceTimersByTime(STALL_MS - 1);
  expect(onStalled).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1);
  expect(onStalled).toHaveBeenCalledOnce();
});

test("requests are cancelled when their client stalls, but not while it reads slowly", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const [start, onStalled] = [vi.fn<() => void>(), vi.fn<(requests: readonly object[]) => void>()];
  const queue = new BackpressureQueue({ unsent: 2, isOver: false, isCancelling: false }, 1, onStalled);
  const request = { isOver: false };
  queue.enqueue(request, start);
  vi.advanceTimersByTime(STALL_MS - 1);
  queue.sent();
  vi.advanceTimersByTime(STALL_MS - 1);
  expect(onStalled).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1);
  expect([onStalled.mock.calls, start.mock.calls]).toEqual([[[[request]]], []]);
});

test("closed requests do not accumulate", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const onStalled = vi.fn<(requests: readonly object[]) => void>();
  const queue = new BackpressureQueue({ unsent: 2, isOver: false, isCancelling: false }, 1, onStalled);
  for (const isOver of [true, false, true]) queue.enqueue({ isOver }, () => {});
  queue.ended(1);
  vi.advanceTimersByTime(STALL_MS);
  expect(onStalled.mock.calls).toEqual([[[{ isOver: false }]]]);
});
