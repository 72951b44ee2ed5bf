/** How pushes and health checks share the connections and the subrequests of an object. */
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Permit } from "../core/recipes/push/outbound-port.ts";
import { Subrequests } from "./subrequests.ts";

/** Requests to many hosts that end only when the test says so. */
function traffic(hasChecks = true) {
  const subrequests = new Subrequests({ hasChecks });
  const [pushes, checks]: [Permit[], (() => void)[]] = [[], []];
  const hang = (): Promise<void> => new Promise((end) => checks.push(end));
  const push = async (host: string): Promise<number> => pushes.push(...(await subrequests.reserve(host, 1)));
  return {
    subrequests,
    pushes,
    checks,
    send: (kind: "push" | "check", count: number): void => {
      for (let n = 0; n < count; n++) void (kind === "push" ? push(`app${n}`) : subrequests.check(`host${n}`, hang));
    },
    open: async (): Promise<object> => {
      await setImmediate();
      return { pushes: pushes.length, checks: checks.length };
    },
  };
}

test("a push starts at once beside checks that hang, and further ones precede the waiting checks", async () => {
  const { send, open, checks } = traffic();
  send("check", 40);
  send("push", 20);
  expect(await open()).toEqual({ pushes: 1, checks: 5 });
  for (const end of checks.splice(0)) end();
  expect(await open()).toEqual({ pushes: 4, checks: 2 });
});

test.each([
  [true, { pushes: 4, checks: 0 }],
  [false, { pushes: 6, checks: 0 }],
])("pushes that hang leave connections only to a store that has checks (%s)", async (hasChecks, expected) => {
  const { send, open } = traffic(hasChecks);
  send("push", 20);
  expect(await open()).toEqual(expected);
});

test("both kinds get their turn in the next alarm, after pushes have used up this one's subrequests", async () => {
  const { subrequests, send, open, pushes } = traffic();
  send("push", 100);
  while (!subrequests.isExhausted || pushes.length > 0) {
    for (const permit of pushes.splice(0)) permit.release(true);
    await open();
  }
  send("check", 40);
  expect(await open()).toEqual({ pushes: 0, checks: 0 });
  subrequests.renew();
  expect(await open()).toEqual({ pushes: 4, checks: 2 });
});
