import { expect, test } from "vitest";
import { Backlog, type Telling } from "./backlog.ts";

const SLICE = 100;

function line() {
  const backlog = new Backlog(SLICE);
  const state = { steps: 0, done: [] as string[], released: [] as string[] };
  const job = function* (name: string, size: number): Telling {
    for (let left = size; left > 0; left--) yield (state.steps++, 1);
    state.done.push(name);
  };
  /** @returns the number of steps that were done at once */
  const add = (name: string, size: number): number => {
    const before = state.steps;
    backlog.add(job(name, size), () => ({ size, release: () => state.released.push(name) }));
    return state.steps - before;
  };
  return { backlog, state, add };
}

test("little work is done at once, much in slices, and all of it in order", async () => {
  const { backlog, state, add } = line();
  expect([add("small", 3), backlog.untilDone()]).toEqual([3, undefined]);
  expect([add("large", 1_000), add("next", 3)]).toEqual([10, 3]);
  const done = backlog.untilDone();
  let slices = 1;
  while (!backlog.work()) slices++;
  await done;
  expect([slices, state.done, state.released]).toEqual([10, ["small", "large", "next"], ["large", "next"]]);
});

test("if more work arrives than is done, those who bring it wait", () => {
  const { state, add } = line();
  const paid = Array.from({ length: 50 }, () => add("large", 1_000));
  expect([paid[5], paid.at(-1), 50_000 - state.steps <= 201 * SLICE]).toEqual([10, 1_000, true]);
});
