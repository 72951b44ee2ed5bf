import { expect, test } from "vitest";
import { BackgroundTask, batchSteps } from "./background-task.ts";

/** Work of so many slices, whose pauses the test ends. */
function workOf(slices: number) {
  const state = { done: 0 };
  const pauses: (() => void)[] = [];
  const work = new BackgroundTask({
    slice: () => ++state.done >= slices,
    pause: () => new Promise((resolve) => pauses.push(resolve)),
    isOver: () => false,
    onFailed: (error) => expect.fail(error.message),
  });
  const endPause = async (): Promise<void> => pauses.shift()!();
  return { work, state, endPause };
}

test("work that is left for later begins after a pause, and is completed", async () => {
  const { work, state, endPause } = workOf(2);
  work.runLater();
  expect(state.done).toBe(0);
  await endPause();
  await endPause();
  expect([state.done, work.pending]).toEqual([2, null]);
});

test("keepUp() runs a slice only if the background has run none meanwhile", async () => {
  const { work, state, endPause } = workOf(10);
  work.keepUp();
  work.keepUp();
  expect(state.done).toBe(2);
  await endPause();
  work.keepUp();
  expect(state.done).toBe(3);
  work.keepUp();
  expect(state.done).toBe(4);
});

test("new work begins at once after the background has ended", async () => {
  const { work, state, endPause } = workOf(2);
  work.keepUp();
  await endPause();
  work.keepUp();
  expect(state.done).toBe(3);
});

test.each([
  ["the clock stands still", 0, 100, [false, 5]],
  ["each takes long", 2, 100, [false, 2]],
  ["the work ends", 0, 3, [true, 3]],
])("small slices are joined, but not many if %s", (_, eachMs, slices, expected) => {
  let done = 0;
  const slice = batchSteps(() => ++done === slices, 5, { monotonicMs: () => done * eachMs });
  expect([slice(), done]).toEqual(expected);
});
