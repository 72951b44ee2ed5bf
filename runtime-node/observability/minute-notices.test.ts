import { expect, test } from "vitest";
import { minuteNotices } from "./minute-notices.ts";

test("the first time is logged at once, and later ones once a minute with their number", () => {
  const told: [string, number][] = [];
  let nowMs = 5;
  const notice = minuteNotices(
    (...of) => told.push(of),
    () => nowMs,
  );
  for (let at = 0; at < 10; at++) notice("full");
  expect(told).toEqual([["full", 1]]);
  nowMs += 60_000;
  notice("full");
  notice("full");
  expect(told.slice(1)).toEqual([["full", 10]]);
});
