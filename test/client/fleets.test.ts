/**
 * The rules of the balancer must never make things worse. Each random fleet runs with the balancer, and with a baseline that only chooses
 * by weight and tries another instance when it cannot connect. `FLEETS=10000` runs more of them, and `FLEETS=1 FIRST_FLEET=646` a single one.
 */
import { expect, test } from "vitest";
import { drawFleet } from "./fleets/draw.ts";
import { violationsOf } from "./fleets/judge.ts";
import { runFleet } from "./fleets/run.ts";

const FIRST = Number(process.env["FIRST_FLEET"] ?? 1);
const COUNT = Number(process.env["FLEETS"] ?? 300);
const PER_TEST = 20;
const RANGES = Array.from({ length: Math.ceil(COUNT / PER_TEST) }, (_, at) => [
  FIRST + at * PER_TEST,
  FIRST + Math.min(COUNT, (at + 1) * PER_TEST) - 1,
]);

test.each(RANGES)("in the fleets %i to %i, no more requests fail, and instances that work have their shares", async (first, last) => {
  const violations: string[] = [];
  for (let seed = first; seed <= last; seed++) {
    const fleet = drawFleet(seed);
    const [ours, baseline] = [await runFleet(fleet, "balancer"), await runFleet(fleet, "baseline")];
    violations.push(...violationsOf(fleet, ours, baseline).map((line) => `fleet ${seed}: ${line}`));
  }
  expect(violations).toEqual([]);
});
