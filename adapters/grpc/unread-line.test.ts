import { expect, onTestFinished, test, vi } from "vitest";
import { STALL_MS, UnreadLine } from "./unread-line.ts";

test("a request that joins an empty line gets the whole time, whatever an earlier one has left of it", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const http2 = { unsent: 2, isOver: false, isCancelling: false };
  const onStalled = vi.fn<(requests: readonly object[]) => void>();
  const line = new UnreadLine(http2, 1, onStalled);
  line.join({ isOver: false }, () => {});
  http2.unsent = 0;
  line.startSome();
  vi.advanceTimersByTime(STALL_MS - 1);
  http2.unsent = 2;
  line.join({ isOver: false }, () => {});
  vi.advanceTimersByTime(STALL_MS - 1);
  expect(onStalled).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1);
  expect(onStalled).toHaveBeenCalledOnce();
});

test("requests are given up when their client has read nothing for long, and not while it reads slowly", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const [start, onStalled] = [vi.fn<() => void>(), vi.fn<(requests: readonly object[]) => void>()];
  const line = new UnreadLine({ unsent: 2, isOver: false, isCancelling: false }, 1, onStalled);
  const request = { isOver: false };
  line.join(request, start);
  vi.advanceTimersByTime(STALL_MS - 1);
  line.sent();
  vi.advanceTimersByTime(STALL_MS - 1);
  expect(onStalled).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1);
  expect([onStalled.mock.calls, start.mock.calls]).toEqual([[[[request]]], []]);
});

test("requests that are over do not pile up", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const onStalled = vi.fn<(requests: readonly object[]) => void>();
  const line = new UnreadLine({ unsent: 2, isOver: false, isCancelling: false }, 1, onStalled);
  for (const isOver of [true, false, true]) line.join({ isOver }, () => {});
  line.ended(1);
  vi.advanceTimersByTime(STALL_MS);
  expect(onStalled.mock.calls).toEqual([[[{ isOver: false }]]]);
});
