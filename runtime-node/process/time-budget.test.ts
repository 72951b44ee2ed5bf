import { expect, test } from "vitest";
import { timeBudget } from "./time-budget.ts";

test("a task within the budget returns its result, and its errors are passed on", () => {
  const run = timeBudget(10_000);
  expect(run(() => "done")).toBe("done");
  const planted = new Error("planted");
  expect(() =>
    run(() => {
      throw planted;
    }),
  ).toThrow(planted);
});

test("tasks that exceed the budget together are stopped, even in the middle of a regular expression", () => {
  const run = timeBudget(1_000);
  expect(() => run(() => /^(a+)+$/u.test(`${"a".repeat(50)}!`))).toThrow("too long");
  expect(() => run(() => Array.from({ length: 1e9 }, () => 1))).toThrow("too long");
  expect(timeBudget(1_000)(() => 1)).toBe(1);
});
