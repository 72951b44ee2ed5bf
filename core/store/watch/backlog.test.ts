import { expect, test } from "vitest";
import { Backlog, type DispatchSteps } from "./backlog.ts";

const SLICE = 100;

function queue() {
  const backlog = new Backlog(SLICE);
  const state = { steps: 0, done: [] as string[], released: [] as string[] };
  const dispatch = function* (name: string, size: number): DispatchSteps {
    for (let left = size; left > 0; left--) yield (state.steps++, 1);
    state.done.push(name);
  };
  /** @returns the number of steps that ran inline */
  const add = (name: string, size: number, kind = {}): number => {
    const before = state.steps;
    backlog.add(dispatch(name, size), () => ({ size, ...kind, release: () => state.released.push(name) }));
    return state.steps - before;
  };
  return { backlog, state, add };
}

test("small dispatches run inline, large dispatches in slices, and all in order", async () => {
  const { backlog, state, add } = queue();
  expect([add("small", 3), backlog.untilDone()]).toEqual([3, undefined]);
  expect([add("large", 1_000), add("next", 3)]).toEqual([10, 3]);
  const done = backlog.untilDone();
  let slices = 1;
  while (!backlog.work()) slices++;
  await done;
  expect([slices, state.done, state.released]).toEqual([10, ["small", "large", "next"], ["large", "next"]]);
});

test.each([
  ["work", {}, 25],
  ["rare work", { isRare: true }, 850],
  ["rare work that keeps much memory", { isRare: true, bytes: 2 ** 20 }, 70],
])("if %s arrives faster than it is processed, writers process it inline", (_, kind, dispatches) => {
  const { add } = queue();
  const paid = Array.from({ length: dispatches }, () => add("large", 1_000, kind));
  expect([paid[Math.floor(dispatches * 0.7)], paid.at(-1)]).toEqual([10, 1_000]);
});
