import { setImmediate as turnOfLoop } from "node:timers/promises";
import { expect, test } from "vitest";
import { Arrivals } from "./arrivals.ts";

/** @param turnMs how long each turn takes @returns the number of turns after which two requests of the first one were handled */
async function turnsWith(connections: number, turnMs: number): Promise<number> {
  let turns = 0;
  const arrivals = new Arrivals(() => turns * turnMs);
  const handled: string[] = [];
  arrivals.arrived();
  for (const request of ["first", "second"]) arrivals.holdBack(() => handled.push(request));
  while (handled.length === 0) {
    if (++turns <= connections) arrivals.arrived();
    await turnOfLoop();
  }
  expect([handled, arrivals.areComing]).toEqual([["first", "second"], false]);
  return turns;
}

test("requests wait until a turn has no new connection", async () => {
  expect([await turnsWith(1, 0), await turnsWith(50, 0)]).toEqual([2, 51]);
});

test("connections that never stop arriving do not keep requests waiting", async () => {
  expect(await turnsWith(Infinity, 0.5)).toBe(4);
});

test("without new connections, nothing waits", () => {
  let isDone = false;
  new Arrivals(() => 0).holdBack(() => (isDone = true));
  expect(isDone).toBe(true);
});
