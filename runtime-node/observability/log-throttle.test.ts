import { expect, test } from "vitest";
import { throttleLog } from "./log-throttle.ts";

test("the first event is logged at once, and later ones once a minute with their count", () => {
  const logged: [string, number][] = [];
  let nowMs = 5;
  const report = throttleLog(
    (...of) => logged.push(of),
    () => nowMs,
  );
  for (let at = 0; at < 10; at++) report("full");
  expect(logged).toEqual([["full", 1]]);
  nowMs += 60_000;
  report("full");
  report("full");
  expect(logged.slice(1)).toEqual([["full", 10]]);
});
